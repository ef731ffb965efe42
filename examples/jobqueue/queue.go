package main

import (
	"slices"
	"time"

	"github.com/goferry/goferry/fold"
)

const (
	// leaseTime is how long a job belongs to its worker after a claim or a heartbeat. The clocks of all processes must
	// agree to well within that.
	leaseTime = 30 * time.Second

	// window is how many answers a queue remembers. Beyond it, a repeated push or claim is still recognized by its job.
	// Once that job is done too, the push adds it again, the claim takes another, and the ack is refused.
	window = 1000
)

type action string

const (
	push      action = "push"      // Add a job.
	claim     action = "claim"     // Lease the oldest job that nobody holds.
	heartbeat action = "heartbeat" // Extend a lease.
	ack       action = "ack"       // Remove a job that is done.
)

type request struct {
	Queue  string
	ID     string // After an error, send the request again with the same ID.
	Action action
	Now    time.Time // In UTC. The step must be pure, so it cannot read the clock itself.

	Payload string // of a push
	Lease   string // of a heartbeat or an ack: the ID of the claim
}

// answer is not OK if a claim has found no job, if a lease has passed to another worker, or if the request is not valid.
type answer struct {
	OK      bool
	Job     int    `json:",omitempty"`
	Payload string `json:",omitempty"` // for a claim
}

type job struct {
	Number  int
	Push    string // The ID of the request that added it.
	Payload string
	Lease   string    `json:",omitempty"` // The ID of its latest claim.
	Until   time.Time `json:",omitzero"`  // When that lease ends.
}

// queue is the whole state. Each commit rewrites it, so keep payloads small, and the backlog to a few thousand jobs.
type queue struct {
	Pushed  int
	Jobs    []job
	Answers fold.Recent[string, answer]
}

// apply is the step. It runs again after a conflict or a lost reply, so it must detect duplicates, and must not modify q.Jobs.
//
// An answer that is not OK is not stored, so idle workers only read. A claim that has found nothing may find a job when it
// is repeated.
func apply(q queue, r request) (next queue, a answer, changed bool) {
	if r.ID == "" {
		return q, answer{}, false
	}

	first, isRepeated := q.Answers.Find(r.ID)
	if isRepeated {
		return q, first, false
	}

	switch r.Action {
	case push:
		next, a = q.push(r)
	case claim:
		next, a = q.claim(r)
	case heartbeat:
		next, a = q.heartbeat(r)
	case ack:
		next, a = q.ack(r)
	}
	if !a.OK {
		return q, a, false
	}

	next.Answers = q.Answers.Add(r.ID, a, window)
	return next, a, true
}

func (q queue) push(r request) (queue, answer) {
	i := slices.IndexFunc(q.Jobs, func(j job) bool { return j.Push == r.ID })
	if i >= 0 {
		return q, answer{OK: true, Job: q.Jobs[i].Number}
	}

	q.Pushed++
	q.Jobs = append(slices.Clip(q.Jobs), job{Number: q.Pushed, Push: r.ID, Payload: r.Payload})
	return q, answer{OK: true, Job: q.Pushed}
}

func (q queue) claim(r request) (queue, answer) {
	i := q.indexOfLease(r.ID)
	if i < 0 {
		i = slices.IndexFunc(q.Jobs, func(j job) bool { return !j.Until.After(r.Now) })
	}
	if i < 0 {
		return q, answer{}
	}

	return q.withLease(i, r.ID, r.Now), answer{OK: true, Job: q.Jobs[i].Number, Payload: q.Jobs[i].Payload}
}

func (q queue) heartbeat(r request) (queue, answer) {
	i := q.indexOfLease(r.Lease)
	if i < 0 {
		return q, answer{}
	}

	return q.withLease(i, r.Lease, r.Now), answer{OK: true, Job: q.Jobs[i].Number}
}

func (q queue) ack(r request) (queue, answer) {
	i := q.indexOfLease(r.Lease)
	if i < 0 {
		return q, answer{}
	}

	done := q.Jobs[i]
	q.Jobs = slices.Concat(q.Jobs[:i], q.Jobs[i+1:])
	return q, answer{OK: true, Job: done.Number}
}

// indexOfLease also finds a lease that has run out, until another worker claims its job.
func (q queue) indexOfLease(lease string) int {
	return slices.IndexFunc(q.Jobs, func(j job) bool { return j.Lease == lease && lease != "" })
}

// withLease never shortens a lease, because an older heartbeat can arrive after a newer one.
func (q queue) withLease(i int, lease string, now time.Time) queue {
	q.Jobs = slices.Clone(q.Jobs)
	q.Jobs[i].Lease = lease

	until := now.Add(leaseTime)
	if until.After(q.Jobs[i].Until) {
		q.Jobs[i].Until = until
	}
	return q
}
