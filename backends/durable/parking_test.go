package durable_test

import (
	"context"
	"errors"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
)

// A parked record is tried again also if this build cannot decode it, nor what another program
// has written for a refusal.
func TestParkingLosesNothing_UnparkDecodesNothing(t *testing.T) {
	t.Parallel()
	ctx, engine := t.Context(), newMaps()
	store := durable.New[string](engine, func(n int) int { return n })
	stored, err := engine.Commit(ctx, "k", 0, durable.StoredRecord{Body: []byte(`"no number"`), Behind: true})
	if err == nil {
		err = engine.Refuse(ctx, "k", stored.Fence, "no JSON", true)
	}
	assert.Must(t, err)
	assert.ErrorIs(t, assert.Err(store.Read(ctx, "k")), backends.ErrUndecodable)
	for parked, err := range store.Parked(ctx) {
		if parked.Key != "k" || !parked.Parked || err != nil {
			t.Errorf("parked: got %+v, %v, want k", parked, err)
		}
	}
	if err := store.Unpark(ctx, "k"); err != nil {
		t.Errorf("unpark: got %v, want success", err)
	}
	var pending []string
	for key := range store.PendingKeys(ctx) {
		pending = append(pending, key)
	}
	if held, err := engine.Read(ctx, "k"); !slices.Equal(pending, []string{"k"}) || held.Refusal != "" || err != nil {
		t.Errorf("unparked: got %+v, %v, and %v listed, want k without a refusal", held, err, pending)
	}
}

// racing is an engine on which some writes come between a read and a refusal.
type racing struct {
	durable.Engine
	times int
	lost  func()
}

func (r *racing) Refuse(ctx context.Context, key string, fence backends.Fence, refusal string, parked bool) error {
	if r.times--; r.times >= 0 {
		r.lost()
		return &backends.Error{Class: backends.ErrConflict}
	}
	return r.Engine.Refuse(ctx, key, fence, refusal, parked)
}

// A record is unparked whatever comes between, unless the context ends.
func TestUnparkBesideWriters(t *testing.T) {
	t.Parallel()
	engine := newMaps()
	store := durable.New[string](engine, func(n int) int { return n })
	record, err := store.Commit(t.Context(), "k", backends.Record[int]{}, backends.Record[int]{Behind: true})
	since := time.Date(2026, 1, 2, 3, 4, 5, 6_007_008, time.FixedZone("far away", 3600))
	if err == nil {
		err = store.Refuse(t.Context(), "k", record, backends.Refusal{Since: since, Tries: 3, Cause: "any", Parked: true})
	}
	assert.Must(t, err)
	if got, want := engine.records["k"].Refusal, `{"since":"2026-01-02T02:04:05.006Z","tries":3,"cause":"any"}`; got != want {
		t.Errorf("got %s in the database, want %s", got, want)
	}
	ctx, cancel := context.WithCancel(t.Context())
	held := durable.New[string](&racing{engine, 1000, cancel}, func(n int) int { return n })
	if err := held.Unpark(ctx, "k"); !errors.Is(err, backends.ErrConflict) || !engine.records["k"].Parked {
		t.Errorf("got %v, want it to end with its context", err)
	}
	busy := durable.New[string](&racing{engine, 2, func() {}}, func(n int) int { return n })
	if err := busy.Unpark(t.Context(), "k"); err != nil || engine.records["k"].Parked {
		t.Errorf("got %v and %+v, want it unparked", err, engine.records["k"])
	}
}

// A store that is down says so, and which key was asked for. With a context that has ended it is not asked.
func TestParkingFailures(t *testing.T) {
	t.Parallel()
	engine, logs := newMaps(), newLogMaps()
	store, ledger := durable.New[string](engine, func(n int) int { return n }), durable.NewLog[string, int, string, int](logs)
	check := func(ctx context.Context, want error) {
		t.Helper()
		_, listed := lastOf(store.Parked(ctx))
		_, logsListed := lastOf(ledger.Parked(ctx, "v"))
		for _, tt := range []struct {
			op  string
			err error
		}{
			{"refuse", store.Refuse(ctx, "k", backends.Record[int]{Fence: 1}, backends.Refusal{Tries: 1})},
			{"unpark", store.Unpark(ctx, "k")},
			{"unpark", ledger.Unpark(ctx, "k", "v")},
			{"list", listed},
			{"list", logsListed},
		} {
			if e, ok := errors.AsType[*backends.Error](tt.err); !ok || e.Op != tt.op || (e.Key == nil) != (tt.op == "list") || !errors.Is(e, want) {
				t.Errorf("%s: got %v, want %v", tt.op, tt.err, want)
			}
		}
	}
	engine.fail = &backends.Error{Class: backends.ErrRefused}
	logs.fail = engine.fail
	check(t.Context(), backends.ErrRefused)
	engine.fail, logs.fail = nil, nil
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	check(ended, context.Canceled)
}

// Whichever request of these operations fails, the caller is told.
func TestParkingFailsOnTheWay(t *testing.T) {
	t.Parallel()
	ctx, cause := t.Context(), errors.New("cause")
	why := backends.Refusal{Tries: 1, Parked: true}
	records := func(spared int) (*durable.Store[string, int, int], func() int) {
		engine := newMaps()
		store := durable.New[string](engine, func(n int) int { return n })
		record, err := store.Commit(ctx, "k", backends.Record[int]{}, backends.Record[int]{Behind: true})
		assert.Must(t, errors.Join(err, store.Refuse(ctx, "k", record, why)))
		engine.fail, engine.spared = cause, spared
		return store, func() int { return engine.spared }
	}
	logs := func(spared int) (*durable.LogStore[string, int, string, int], func() int) {
		engine := newLogMaps()
		store := durable.NewLog[string, int, string, int](engine)
		registered := errors.Join(store.Register(ctx, "other"), store.Register(ctx, "v"))
		log, err := store.Commit(ctx, "k", backends.Log[int, string, int]{}, backends.Log[int, string, int]{}.Append("a", 1, 1))
		mark, _ := log.Mark("v")
		_, moved := store.Move(ctx, "k", mark, backends.Move{Shown: 1, Left: []backends.Left{{Refusal: why}}})
		assert.Must(t, errors.Join(registered, err, moved))
		engine.fail, engine.spared = cause, spared
		return store, func() int { return engine.spared }
	}
	listed := func(all iter.Seq2[backends.Parked[string], error]) (err error) {
		for _, failed := range all {
			err = errors.Join(err, failed)
		}
		return err
	}
	for name, run := range map[string]func(spared int) (left int, err error){
		"records": func(spared int) (int, error) {
			s, left := records(spared)
			err := listed(s.Parked(ctx))
			return left(), err
		},
		"record": func(spared int) (int, error) {
			s, left := records(spared)
			err := s.Unpark(ctx, "k")
			return left(), err
		},
		"logs": func(spared int) (int, error) {
			s, left := logs(spared)
			err := listed(s.Parked(ctx, "v"))
			return left(), err
		},
		"log": func(spared int) (int, error) {
			s, left := logs(spared)
			err := s.Unpark(ctx, "k", "v")
			return left(), err
		},
	} {
		for requests := 0; ; requests++ {
			left, err := run(requests)
			if left < 0 != errors.Is(err, cause) {
				t.Errorf("%s: got %v when the request %d failed", name, err, requests)
			}
			if left >= 0 {
				if requests < 2 {
					t.Errorf("%s: took %d requests, want several", name, requests)
				}
				break
			}
		}
	}
}
