package quota_test

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/goferry/goferry/examples/quota"
)

// server is the HTTP store. It is also its clients' transport, because sockets do not work in virtual time.
type server struct {
	latency time.Duration
	// refuse, if it is set, may answer a request in place of the store, and then returns true. It runs under mu.
	refuse func(http.ResponseWriter) bool

	mu       sync.Mutex
	requests int
	records  map[string]quota.Message
	rows     map[rowKey]int
}

type rowKey struct{ key, id string }

func newServer() *server {
	return &server{records: map[string]quota.Message{}, rows: map[rowKey]int{}}
}

func (s *server) table() quota.Table {
	return quota.Table{Client: quota.Client{HTTP: &http.Client{Transport: s, Timeout: 2 * time.Second}, URL: "http://store.invalid"}}
}

func (s *server) RoundTrip(r *http.Request) (*http.Response, error) {
	defer r.Body.Close()
	time.Sleep(s.latency)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}

	reply := httptest.NewRecorder()
	s.ServeHTTP(reply, r)
	return reply.Result(), nil
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var request quota.Message
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.requests++
	if s.refuse != nil && s.refuse(w) {
		return
	}

	reply, status := s.applyLocked(r.URL.Path, request)
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(reply) // The client notices a reply that is cut short.
}

func (s *server) applyLocked(path string, request quota.Message) (reply quota.Message, status int) {
	switch path {
	case "/get":
		reply = s.records[request.Key]

	case "/swap":
		if s.records[request.Key].Token != request.Token {
			return reply, http.StatusPreconditionFailed
		}
		reply.Token = strconv.Itoa(s.requests)
		s.records[request.Key] = quota.Message{Token: reply.Token, Body: request.Body, Pending: request.Pending}

	case "/insert":
		if _, exists := s.rows[rowKey{request.Key, request.ID}]; !exists {
			s.rows[rowKey{request.Key, request.ID}] = request.Row
		}

	case "/find":
		reply.Rows = map[string]int{}
		for _, id := range request.IDs {
			if row, exists := s.rows[rowKey{request.Key, id}]; exists {
				reply.Rows[id] = row
			}
		}

	case "/pending":
		keys := slices.Sorted(maps.Keys(s.records))
		reply.Keys = slices.DeleteFunc(keys, func(key string) bool { return !s.records[key].Pending })

	default:
		return reply, http.StatusNotFound
	}
	return reply, http.StatusOK
}
