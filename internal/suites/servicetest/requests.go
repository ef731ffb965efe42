package servicetest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

func init() {
	cases["bulk after an outage"] = bulkAfterOutage
	cases["bulk"], cases["bulk after errors"], cases["bulk shares the queue"] = bulk, bulkAfterErrors, bulkSharesTheQueue
	cases["expected offset"], cases["metadata"], cases["command"] = expectedOffset, metadata, command
}

type request = goferry.Request[add]

// records returns n requests, in turn for so many keys.
func records(prefix string, n, keys int) []request {
	all := make([]request, n)
	for i := range all {
		all[i] = request{Key: fmt.Sprint(prefix, i%keys), ID: fmt.Sprint(i), Command: add{N: 1}}
	}
	return all
}

// submitRecords submits records to new keys, and checks that each has its own result, in order.
func (s scene) submitRecords(service *counters, prefix string, n, keys int) {
	s.Helper()
	results, errs := service.SubmitAll(s.Context(), records(prefix, n, keys))
	for i, result := range results {
		if errs[i] != nil || result.ID != fmt.Sprint(i) || result.Offset != int64(i/keys) {
			s.Errorf("request %d: got %+v, %v", i, result, errs[i])
			return
		}
	}
}

// Law OrderedBulkInput: a key's requests keep their order, and fill whole batches.
func bulk(s scene) {
	var batches atomic.Int64
	d := counter()
	d.Lanes.Observer.BatchEnded = func(context.Context, ferry.Batch, error) { batches.Add(1) }
	service := open(s, d)
	for keys, want := range map[int]int64{1: 8, 20: 20} {
		for range 2 { // The second call is a retry.
			s.submitRecords(service, fmt.Sprint(keys, "/"), 2000, keys)
			assert.DeepEqual(s, batches.Swap(0), want)
		}
	}
}

// Law OrderedBulkInput: only an answer lets a key continue, wherever its batches end.
func bulkAfterErrors(s scene) {
	errBroken, skipped := errors.New("broken"), goferry.ErrSkipped
	tests := map[string]struct {
		first request
		want  []error // of first, of a duplicate of the stored request, and of a new one
	}{
		"rejected": {request{ID: "a", Command: add{N: -5}}, []error{errNegative, nil, nil}},
		"mismatch": {request{ID: "old", Command: add{N: 2}}, []error{goferry.ErrMismatch, nil, nil}},
		"invalid":  {request{}, []error{goferry.ErrInvalid, skipped, skipped}},
		"offset":   {request{ID: "a", ExpectedOffset: new(int64(7))}, []error{goferry.ErrWrongOffset, nil, skipped}},
		"decide":   {request{ID: "a", Command: add{N: 13}}, []error{errBroken, nil, skipped}},
		"commit":   {request{ID: "a", Command: add{N: 1000}}, []error{goferry.ErrTooLarge, nil, skipped}},
	}
	for _, weight := range []int{0, 10} { // With 10, each request is a batch.
		d := goferry.Define(fmt.Sprint("weight", weight), func(_ int, c add) ([]add, error) {
			return []add{c}, map[int]error{-5: errNegative, 13: errBroken}[c.N]
		}, func(sum int, e add) int { return sum + e.N })
		d.MaxStateBytes, d.Lanes.MaxWeight = 3, weight
		service := open(s, d)
		for key, tt := range tests {
			tt.first.Key = key
			s.submit(service, key, "old", add{N: 1}, nil)
			_, errs := service.SubmitAll(s.Context(), []request{
				tt.first, {Key: key, ID: "old", Command: add{N: 1}}, {Key: key, ID: "new", Command: add{N: 1}}, {Key: "other", ID: key},
			})
			for i, want := range append(tt.want[:3:3], nil) {
				if !errors.Is(errs[i], want) || errors.Is(want, skipped) && key != "commit" && !failure.IsNotWritten(errs[i]) {
					s.Errorf("%s, weight %d, request %d: got %v, want %v", key, weight, i, errs[i], want)
				}
			}
			s.wantSum(service, key, map[bool]int{true: 2, false: 1}[tt.want[2] == nil])
		}
	}
}

// Law OrderedBulkInput: an old duplicate at the end of a batch whose commit fails does not let the next batch pass.
func bulkAfterOutage(s scene) {
	outage := faults.New(faults.Plan{})
	d := goferry.Define("outage", func(_ int, c add) ([]add, error) {
		if c.N == 2 {
			outage.Break()
		}
		return []add{c}, nil
	}, func(sum int, e add) int { return sum + e.N })
	d.Retry, d.Lanes.MaxWeight = schedule.Recurs(1), 2*len(`{"N":1}`)
	d.Lanes.Observer.BatchEnded = func(context.Context, ferry.Batch, error) { outage.Heal() }
	s.db = goferry.WithFaults(s.db, outage)
	service := open(s, d)
	s.submit(service, "k", "old", add{N: 1}, nil)
	_, errs := service.SubmitAll(s.Context(), []request{
		{Key: "k", ID: "fails", Command: add{N: 2}}, {Key: "k", ID: "old", Command: add{N: 1}}, {Key: "k", ID: "new", Command: add{N: 4}},
	})
	assert.MustErrorIs(s, errs[2], goferry.ErrSkipped)
	s.wantSum(service, "k", 1)
}

// Law OrderedBulkInput: while bulk calls have more than the queue holds, other callers find room.
func bulkSharesTheQueue(s scene) {
	var held atomic.Bool
	release := make(chan struct{})
	d := goferry.Define("held", func(_ int, c add) ([]add, error) {
		held.Store(true)
		<-release
		return []add{c}, nil
	}, func(sum int, e add) int { return sum + e.N })
	var stats func() ferry.Stats[string]
	d.Instrument = func(p goferry.Pipeline) (func() error, error) { stats = p.Stats; return nil, nil }
	d.Lanes = ferry.Config{MaxQueued: 40, MaxInFlight: 1, StallAfter: -1}
	service := open(s, d)
	var callers sync.WaitGroup
	for call := range 3 {
		callers.Go(func() { s.submitRecords(service, fmt.Sprint(call, "/"), 60, 3) })
	}
	s.await("a full half of the queue", func() bool { return held.Load() && stats().Queued >= 20 })
	for i := range 10 {
		callers.Go(func() {
			_, err := service.Submit(s.Context(), "single", fmt.Sprint(i), add{})
			assert.DeepEqual(s, err, nil)
		})
	}
	s.await("the single requests", func() bool { return stats().Queued >= 30 || s.Failed() })
	time.Sleep(10 * time.Millisecond)
	assert.DeepEqual(s, stats().Queued, 30)
	close(release)
	callers.Wait()
	assert.DeepEqual(s, len(stats().Refused), 0)
}

// Law ExpectedOffset: of the requests that expect one offset, one is stored.
func expectedOffset(s scene) {
	services := []*counters{open(s, counter()), open(s, counter())}
	at := func(process int, id string, offset int64, n int) (int64, error) {
		result, err := services[process].SubmitRequest(s.Context(), request{Key: "k", ID: id, Command: add{N: n}, ExpectedOffset: &offset})
		return result.Offset, err
	}
	var callers sync.WaitGroup
	for i := range 8 {
		callers.Go(func() {
			if _, err := at(i%2, fmt.Sprint(i), 0, 1); err != nil && !(errors.Is(err, goferry.ErrWrongOffset) && failure.IsNotWritten(err)) {
				s.Error(err)
			}
		})
	}
	callers.Wait()
	s.wantSum(services[0], "k", 1)
	for i, tt := range []struct {
		id       string
		expected int64
		n        int
		offset   int64
		want     error
	}{
		{"a", -1, 1, 0, goferry.ErrInvalid},
		{"a", 2, 1, 0, goferry.ErrWrongOffset},
		{"a", 1, 1, 1, nil}, // The ID is still unused.
		{"b", 2, -9, 2, errNegative},
		{"c", 2, 1, 0, goferry.ErrWrongOffset}, // The rejection has taken the offset.
		{"a", 1, 1, 1, nil},                    // Retries get their results.
		{"b", 2, -9, 2, errNegative},
	} {
		offset, err := at(i%2, tt.id, tt.expected, tt.n)
		assert.MustErrorIs(s, err, tt.want)
		assert.DeepEqual(s, offset, tt.offset)
	}
}

// Law InheritedMetadata: messages, routed commands, timers and what returns from them have the metadata of
// the first attempt.
func metadata(s scene) {
	route := goferry.Route("copy", "counter", func(e entry) []goferry.Send[add, add] {
		if e.ID != "send" {
			return nil
		}
		return []goferry.Send[add, add]{{To: "routed", IfAccepted: []add{{}}}, {To: "timer", At: e.Time}}
	})
	service, ann := open(s, counter(route)), map[string]string{"user": "ann \"\x00<é"}
	s.submit(service, "a", "fund", add{N: 1}, nil)
	for _, metadata := range []map[string]string{ann, {"user": "bob"}, nil} {
		result, err := service.SubmitRequest(s.Context(), request{Key: "a", ID: "send", Command: add{N: -5, To: "b"}, Metadata: metadata})
		assert.Must(s, err)
		assert.DeepEqual(s, result.Metadata, ann)
	}
	for _, invalid := range []map[string]string{{"": "x"}, {"user": "\xff"}, {"user": strings.Repeat("x", 4096)}} {
		_, err := service.SubmitRequest(s.Context(), request{Key: "a", ID: "invalid", Metadata: invalid})
		assert.MustErrorIs(s, err, goferry.ErrInvalid)
	}
	for key, want := range map[string][]map[string]string{"a": {nil, ann, ann, ann}, "b": {ann}, "routed": {ann}, "timer": {ann}} {
		s.await("the entries of "+key, func() bool { _, next, _ := service.State(s.Context(), key); return int(next) >= len(want) })
		entries, err := service.History(s.Context(), key, 0, 10)
		assert.Must(s, err)
		var got []map[string]string
		for _, e := range entries {
			got = append(got, e.Metadata)
		}
		assert.DeepEqual(s, got, want)
	}
}

// An entry has its command and detail, even after the variant is removed, but not in its JSON.
func command(s scene) {
	d := goferry.Define("variants", func(int, any) ([]int, error) { return nil, fmt.Errorf("%w: secret", errNegative) }, func(int, int) int { return 0 })
	d.Commands = map[string]any{"text": "", "number": 0}
	result, err := open(s, d).SubmitRequest(s.Context(), goferry.Request[any]{Key: "k", ID: "1", Command: "secret", Metadata: map[string]string{"user": "secret"}})
	assert.MustErrorIs(s, err, errNegative)
	assert.DeepEqual(s, []any{result.Command, result.Detail}, []any{"secret", "negative: secret"})
	if encoded, err := json.Marshal(result); err != nil || strings.Contains(string(encoded), "secret") {
		s.Errorf("got the JSON %s, %v", encoded, err)
	}
	d.Commands = map[string]any{"number": 0}
	entries, err := open(s, d).History(s.Context(), "k", 0, 1)
	assert.Must(s, err)
	assert.DeepEqual(s, entries[0].Command, any(json.RawMessage(`"secret"`)))
}
