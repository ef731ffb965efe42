package apitest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

// sending returns a route that sends these commands for every entry, to the same key of service.
func sending[C any](name, service string, commands ...C) goferry.View[job] {
	return goferry.Route(name, service, func(e goferry.Entry[job]) (sends []goferry.Send[C, job]) {
		for _, command := range commands {
			sends = append(sends, goferry.Send[C, job]{To: e.Key, Command: command})
		}
		return sends
	}).Since(time.Unix(0, 0))
}

// The procedures of docs/service/deploying.md. Two successive builds commit to one key, in either order, and crash
// before they move a checkpoint. The build of the first entry then delivers both again.
func TestTheCommittingBuildDecides_ChangingARoute(t *testing.T) {
	type build struct {
		routes map[string][]job
		want   string // what arrives for an entry that it commits
	}
	one, two := job{N: 1}, job{N: 2}
	first := build{map[string][]job{"a": {one}}, "1"}
	for name, builds := range map[string][]build{
		"add":    {{nil, "1"}, first},
		"change": {first, {map[string][]job{"a": {two, one}}, "2 1"}, {map[string][]job{"a": {one, two}}, "1 2"}},
		"remove": {first, {map[string][]job{"a": nil}, ""}, {nil, ""}},
		"rename": {first, {map[string][]job{"a": {one}, "b": nil}, "1"}, {map[string][]job{"a": nil, "b": {one}}, "1"}, {map[string][]job{"b": {one}}, "1"}},
	} {
		t.Run(name, func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, db goferry.DB) {
				start := func(db goferry.DB, b build) (s, w *jobs) {
					d := office()
					for name, commands := range b.routes {
						d.Views = append(d.Views, sending(name, "workers", commands...))
					}
					w = open(t, db, workers(nil))
					return open(t, db, d), w
				}
				for n := range 2 * (len(builds) - 1) {
					key, a, b, f := fmt.Sprint(n), builds[n/2+1-n%2], builds[(n+1)/2], faults.New(faults.Plan{})
					sa, wa := start(goferry.WithFaults(db, f), a)
					sb, wb := start(goferry.WithFaults(db, f), b)
					f.Hang(func(op faults.Op, _ any) bool { return op == faults.Clear })
					assign(t, sa, key, 0, 0)
					assign(t, sb, key, 1, 0)
					time.Sleep(10 * time.Second)
					f.Crash()
					kill(sa, sb, wa, wb)
					s, w := start(db, a)
					settle(t, s)
					assert.DeepEqual(t, results(t, w, key), strings.TrimSpace(a.want+" "+b.want))
					kill(s, w)
				}
			})
		})
	}
}

// Law TheCommittingBuildDecides: the variants of a destination that is not open are named later, and each
// command keeps its service.
func TestCommandsAreStoredWithoutTheirDestination(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		for n, route := range []goferry.View[job]{sending("out", "workers", job{N: 1}), sending("out", "bank", Deposit{2}), sending[Command]("out", "bank", Deposit{3})} {
			s := open(t, db, office(route))
			assign(t, s, "a", n, 0)
			kill(s)
		}
		w, b := open(t, db, workers(nil)), open(t, db, bank())
		settle(t, open(t, db, office(sending[job]("out", "workers"))))
		assert.DeepEqual(t, results(t, w, "a"), "1")
		wantState(t, b, "a", 5)
	})
}

// Every later release must read this.
func TestTheStoredFormatOfSends(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		d := goferry.Define("self", echo[int, int], func(int, int) int { return 0 })
		rule := func(e goferry.Entry[int]) []goferry.Send[int, int] {
			return []goferry.Send[int, int]{{To: "b", Command: 2, At: e.Time.Add(time.Hour), IfAccepted: []int{3}, IfRejected: []int{4}}}
		}
		d.Views = append(d.Views, goferry.Route("r", "closed", rule), goferry.Route("idle", "self", func(goferry.Entry[int]) []goferry.Send[int, int] { return nil }))
		s := open(t, db, d)
		defer kill(s)
		submit(t, s, "a", 1, 1, nil)
		for row := range logsOf(s).Entries(t.Context(), "a", 0, 1) {
			stored, _ := json.Marshal(row.Entry)
			assert.DeepEqual(t, string(stored), `{"time":946684800000000,"command":{"data":1},"events":[{"data":1}],"routes":["r","idle"],"sends":[{"route":"r","service":"closed",`+
				`"to":"b","due":946688400,"command":{"type":"goferry:type:int","data":2},"ifAccepted":[{"data":3}],"ifRejected":[{"data":4}]}]}`)
		}
	})
}

func TestTheCommittingBuildDecides_AnInvalidSendFailsItsCommand(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		type send = goferry.Send[Command, Event]
		invalid := map[string]send{
			"destination is empty": {Command: Deposit{}},
			"has 1001 bytes":       {To: strings.Repeat("x", 1001), Command: Deposit{}},
			"year 9999":            {To: "b", Command: Deposit{}, At: time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)},
			"more than 50 bytes":   {To: "b", Command: Transfer{To: strings.Repeat("x", 50)}},
			"Definition.Commands":  {To: "b", Command: Posted{}},
			"Definition.Events":    {To: "b", Command: Deposit{}, IfRejected: []Event{Deposit{}}},
		}
		d := bank(goferry.Route("out", "bank", func(e Entry) []send { return []send{invalid[e.Key]} }))
		d.MaxCommandBytes = 50
		s := open(t, db, d)
		for want := range invalid {
			_, err := s.Submit(t.Context(), want, "1", Deposit{1})
			assert.ErrorIs(t, err, goferry.ErrInvalid)
			assert.ErrorContains(t, err, want)
			wantState(t, s, want, 0)
		}
	})
}

// Law TheCommittingBuildDecides: a tombstone stores what it sends, too.
func TestDeleteRunsTheRoutes(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, office(sending[job]("out", "workers")))
		assign(t, s, "a", 1, 0)
		kill(s)
		s = open(t, db, office(sending("out", "workers", job{N: 1})))
		assert.NoError(t, s.Delete(t.Context(), "a"))
		kill(s)
		w := open(t, db, workers(nil))
		settle(t, open(t, db, office(sending("out", "workers", job{N: 2}))))
		assert.DeepEqual(t, results(t, w, "a"), "1")
	})
}

func TestRepliesReachTheirSender_AReplyDoesNotOutliveAPurge(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s, _ := open(t, db, dispatcher()), open(t, db, workers(nil))
		for _, key := range []string{"gone", "reused"} {
			assign(t, s, key, 1, time.Minute, "w")
			time.Sleep(time.Second)
			assert.NoError(t, purge(t.Context(), s, key))
		}
		assign(t, s, "reused", 1, time.Hour, "w") // with the same ID and offset
		time.Sleep(61 * time.Minute)
		assert.DeepEqual(t, []string{results(t, s, "gone"), results(t, s, "reused")}, []string{"", string(goferry.ErrDeleted) + " yes1"})
	})
}

// All commands have the same variant. The destination takes ten seconds for those of one entry.
func TestBoundedTransit_OnlyCommandsThatSendWait(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		slowly := workers(func() error { time.Sleep(10 * time.Millisecond); return nil })
		slowly.Lanes.MaxBatch = 16
		s, _ := open(t, db, dispatcher()), open(t, db, slowly)
		assign(t, s, "a", 1, 0, slices.Repeat([]string{"stuck"}, 1024)...)
		quiet, sends := job{N: 2}, job{To: []string{"w"}}
		requests := []goferry.Request[job]{{Key: "a", ID: "2", Command: quiet}, {Key: "a", ID: "3", Command: sends}, {Key: "a", ID: "4", Command: quiet}}
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, errs := s.SubmitAll(ctx, requests)
		for i, want := range []error{nil, context.DeadlineExceeded, goferry.ErrSkipped} {
			assert.ErrorIs(t, errs[i], want)
		}
		assert.DeepEqual(t, failure.IsNotWritten(errs[1]), true)
		stored, errs := s.SubmitAll(t.Context(), requests)
		assert.DeepEqual(t, errs, make([]error, 3))
		assert.DeepEqual(t, []int64{stored[0].Offset, stored[2].Offset - stored[1].Offset}, []int64{1, 1})
	})
}
