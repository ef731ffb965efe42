package main

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/sim"
)

var noon = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)

// requests draws heartbeats and acks for the given leases. Its times are out of order, as those of several processes are.
func requests(leases ...string) *rapid.Generator[request] {
	return rapid.Custom(func(t *rapid.T) request {
		return request{
			Queue:   queueName,
			ID:      rapid.StringN(1, -1, -1).Draw(t, "id"),
			Action:  rapid.SampledFrom([]action{push, claim, heartbeat, ack}).Draw(t, "action"),
			Now:     noon.Add(time.Duration(rapid.IntRange(0, 9).Draw(t, "time")) * leaseTime / 3),
			Payload: rapid.StringN(0, 3, -1).Draw(t, "payload"),
			Lease:   rapid.SampledFrom(append(slices.Clip(leases), "")).Draw(t, "lease"),
		}
	})
}

// The kit checks that the step is pure, that a repeated request gets its first answer, and that the queue survives being stored.
func TestApply(t *testing.T) {
	t.Parallel()
	kit := sim.ForStep(commit.ID, apply)
	kit.Input = requests()
	kit.Log = func(q queue) []string { return q.Answers.IDs() }
	kit.Kind = func(r request) string { return string(r.Action) }
	kit.Codec = codec.JSON[queue]()

	kit.InputFor = func(q queue, _ []answer) *rapid.Generator[request] {
		var leases []string
		for _, j := range q.Jobs {
			leases = append(leases, j.Lease)
		}
		return requests(leases...)
	}
	kit.Test(t)
}

// model is a queue that takes one request at a time, and forgets no answer.
type model struct {
	payloads []string          // of the jobs from number 1
	heldTill map[int]time.Time // for each job that is not done
	leases   map[string]int    // the job of each valid lease
	answers  map[string]answer
}

func newModel() *model {
	return &model{heldTill: map[int]time.Time{}, leases: map[string]int{}, answers: map[string]answer{}}
}

// check returns an error unless got is the answer that r must get next.
func (m *model) check(r request, got answer) error {
	want, isRepeated := m.answers[r.ID]
	if !isRepeated {
		want = m.decide(r)
	}
	if want.OK {
		m.answers[r.ID] = want
	}

	if got != want {
		return fmt.Errorf("%+v: got %+v, want %+v", r, got, want)
	}
	return nil
}

func (m *model) decide(r request) answer {
	until := r.Now.Add(leaseTime)
	leased, isValid := m.leases[r.Lease]

	switch {
	case r.Action == push:
		m.payloads = append(m.payloads, r.Payload)
		m.heldTill[len(m.payloads)] = time.Time{}
		return answer{OK: true, Job: len(m.payloads)}

	case r.Action == claim:
		for _, number := range slices.Sorted(maps.Keys(m.heldTill)) {
			if r.Now.Before(m.heldTill[number]) {
				continue
			}
			maps.DeleteFunc(m.leases, func(_ string, other int) bool { return other == number })
			m.leases[r.ID], m.heldTill[number] = number, until
			return answer{OK: true, Job: number, Payload: m.payloads[number-1]}
		}

	case r.Action == heartbeat && isValid:
		if until.After(m.heldTill[leased]) {
			m.heldTill[leased] = until
		}
		return answer{OK: true, Job: leased}

	case r.Action == ack && isValid:
		delete(m.leases, r.Lease)
		delete(m.heldTill, leased)
		return answer{OK: true, Job: leased}
	}
	return answer{}
}

// The kit knows nothing of leases. This test goes through the lanes of two processes, on a store in memory.
func TestAnswersAgreeWithTheModel(t *testing.T) {
	t.Parallel()

	rapid.Check(t, func(rt *rapid.T) {
		rapid.SyncTest(rt, func(rt *rapid.T) {
			shared := memory.New[string](noView)
			processes := []*queues{open(shared, lanes), open(shared, lanes)}
			defer processes[0].Close(rt.Context())
			defer processes[1].Close(rt.Context())

			m := newModel()
			var sent []request
			var claims []string

			submit := func(rt *rapid.T, r request) {
				got, err := processes[rapid.IntRange(0, 1).Draw(rt, "process")].Submit(rt.Context(), r)
				if err == nil {
					err = m.check(r, got)
				}
				if err != nil {
					rt.Fatal(err)
				}

				sent = append(sent, r)
				if r.Action == claim && got.OK {
					claims = append(claims, r.ID)
				}
			}

			rt.Repeat(map[string]func(*rapid.T){
				"new": func(rt *rapid.T) { submit(rt, requests(claims...).Draw(rt, "request")) },
				"again": func(rt *rapid.T) {
					if len(sent) == 0 {
						rt.Skip("there is nothing to repeat")
					}
					submit(rt, rapid.SampledFrom(sent).Draw(rt, "request"))
				},
			})
		})
	})
}

func TestAJobOutlivesTheWindow(t *testing.T) {
	t.Parallel()
	var q queue

	for _, r := range []request{{ID: "p", Action: push, Payload: "a"}, {ID: "c", Action: claim, Now: noon}} {
		var first answer
		q, first, _ = apply(q, r)
		for n := range window {
			q, _, _ = apply(q, request{ID: fmt.Sprint(r.ID, n), Action: push})
		}

		if _, again, _ := apply(q, r); again != first || !first.OK {
			t.Errorf("%s: got %+v, and then %+v", r.Action, first, again)
		}
	}
}

// Otherwise every later request without an ID would pass for a duplicate of the first.
func TestARequestNeedsAnID(t *testing.T) {
	t.Parallel()
	if _, got, changed := apply(queue{}, request{Action: push}); got.OK || changed {
		t.Errorf("got %+v and changed %v, want a refusal", got, changed)
	}
}
