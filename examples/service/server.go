package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/projected"
)

// outcome is what a posting came to.
type outcome = projected.Outcome[*backends.Error, Booked]

// service answers clients.
type service struct {
	store  Store
	submit func(context.Context, Posting) (outcome, error)
	await  func(ctx context.Context, account, id string) (projected.Status, error)
	lag    func(context.Context) (backends.Lag, error)
	alive  func() error
	// recent spares the lanes the postings that clients send twice. It only has what is in the
	// view, so nothing depends on it.
	recent *lru.Cache[[2]string, Booked]
}

func (s *service) routes() *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /accounts/{account}/entries", s.post)
	mux.HandleFunc("GET /accounts/{account}/entries", s.list)
	mux.HandleFunc("GET /accounts/{account}/entries/{id}", s.look)
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { check(w, s.alive()) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		_, err := s.lag(r.Context()) // A statement that is late is for an alert: without instances it would not get better.
		check(w, err)
	})
	return mux
}

// post books a posting: 200 when the statement shows it, and 202 when it is booked and the
// statement is late. A rejection, 422, is final for its Idempotency-Key.
func (s *service) post(w http.ResponseWriter, r *http.Request) {
	p, err := readPosting(w, r)
	if _, long := errors.AsType[*http.MaxBytesError](err); long {
		reply(w, http.StatusRequestEntityTooLarge, "the body is too large")
		return
	} else if err != nil {
		reply(w, http.StatusBadRequest, err.Error())
		return
	}
	known := [2]string{p.Account, p.ID}
	result, shown := s.recent.Get(known)
	if !shown {
		out, err := s.submit(r.Context(), p)
		if err != nil {
			fail(w, err)
			return
		}
		if result, shown = out.Result, out.Status == projected.Projected; shown {
			s.recent.Add(known, result)
		}
	}
	switch {
	case result.Posting != p:
		reply(w, http.StatusConflict, "this Idempotency-Key belongs to another posting")
	case result.Refused != "":
		reply(w, http.StatusUnprocessableEntity, result.Refused)
	case shown:
		reply(w, http.StatusOK, result.Line)
	default:
		w.Header().Set("Location", "/accounts/"+url.PathEscape(p.Account)+"/entries/"+url.PathEscape(p.ID))
		reply(w, http.StatusAccepted, result.Line)
	}
}

// readPosting takes the account and the ID from the path and the header, whatever the body says.
func readPosting(w http.ResponseWriter, r *http.Request) (Posting, error) {
	var body struct {
		Cents *int64 `json:"cents"`
		Text  string `json:"text"`
	}
	id := r.Header.Get("Idempotency-Key")
	switch err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 64<<10)).Decode(&body); {
	case err != nil:
		return Posting{}, fmt.Errorf("the body must be a posting: %w", err)
	case body.Cents == nil:
		return Posting{}, errors.New("the field cents is missing or null")
	case id == "":
		return Posting{}, errors.New("the header Idempotency-Key is missing")
	}
	return Posting{r.PathValue("account"), id, *body.Cents, body.Text}, nil
}

// look says how far a posting is. It waits for the statement for as long as the client asks, as in
// ?wait=5s, and half a minute at most.
func (s *service) look(w http.ResponseWriter, r *http.Request) {
	wait, _ := time.ParseDuration(r.FormValue("wait")) // Without one it waits a second.
	ctx, cancel := context.WithTimeout(r.Context(), min(max(wait, time.Second), 30*time.Second))
	defer cancel()
	switch status, err := s.status(ctx, r.PathValue("account"), r.PathValue("id")); {
	case err != nil:
		fail(w, err)
	case status == projected.Unknown:
		reply(w, http.StatusNotFound, "there is no such posting")
	default:
		reply(w, http.StatusOK, map[string]string{"status": status.String()})
	}
}

// status waits until a posting is projected. A rejected posting is unknown: it was never booked.
func (s *service) status(ctx context.Context, account, id string) (projected.Status, error) {
	log, err := s.store.ReadFor(ctx, account, []string{id})
	if err != nil {
		return projected.Unknown, err
	}
	if at, ok := log.Find(id); !ok || at.Entry.Refused != "" {
		return projected.Unknown, nil
	}
	return s.await(ctx, account, id)
}

// list returns the last hundred lines of the statement, or those before the line with a number, as
// in ?before=400.
func (s *service) list(w http.ResponseWriter, r *http.Request) {
	before, err := strconv.ParseInt(r.FormValue("before"), 10, 64)
	if err != nil {
		before = math.MaxInt64
	}
	lines, err := s.store.lines(r.Context(), r.PathValue("account"), before)
	if err != nil {
		fail(w, err)
		return
	}
	reply(w, http.StatusOK, lines)
}

// statusOf returns the status for an error. After a 5xx a client sends the same request again, with
// the same Idempotency-Key: the posting is booked once, whatever became of the first try.
func statusOf(err error) int {
	tooLarge := errors.Is(err, ferry.ErrWeight) || errors.Is(err, backends.ErrTooLarge)

	switch {
	case errors.Is(err, ferry.ErrOverloaded):
		return http.StatusTooManyRequests
	case failure.IsBadInput(err) && tooLarge:
		return http.StatusRequestEntityTooLarge
	case failure.IsBadInput(err):
		return http.StatusUnprocessableEntity
	case errors.Is(err, ferry.ErrClosed), errors.Is(err, sqlite.ErrStopped), !failure.IsPermanent(err):
		return http.StatusServiceUnavailable // If this instance is stopping another one will take it.
	}
	return http.StatusInternalServerError
}

func fail(w http.ResponseWriter, err error) {
	status := statusOf(err)
	switch status {
	case http.StatusInternalServerError:
		slog.Error("a request failed for good", "error", err)
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		w.Header().Set("Retry-After", "1")
	}
	reply(w, status, http.StatusText(status))
}

func check(w http.ResponseWriter, err error) {
	status, text := http.StatusOK, "ok"
	if err != nil {
		status, text = http.StatusServiceUnavailable, err.Error()
	}
	reply(w, status, text)
}

func reply(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body)
}
