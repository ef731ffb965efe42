package sheets

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// TestRoomForOthers has how long a process stays away from the queue after a turn.
func TestRoomForOthers(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		met  []time.Duration // when others have committed, before now
		busy time.Duration   // since the process last left room
		want time.Duration
	}{
		{"alone", nil, 0, 0},
		{"alone and busy for long", nil, greed, 0},
		{"alone and busy for too long", nil, greed + time.Second, slot},
		{"one other", []time.Duration{time.Second}, 0, slot},
		{"two others, and busy for too long", []time.Duration{0, time.Second}, greed + time.Second, 2 * slot},
		{"two others, and one that is gone", []time.Duration{0, patience, patience + 1}, 0, 2 * slot},
		{"three others", make([]time.Duration, 3), 0, 3 * slot},
		{"seven others, whose reads would use up the quota", make([]time.Duration, 7), 0, 11 * slot},
		{"twelve others, within the patience", make([]time.Duration, 12), 0, patience / 4},
	}
	for _, tt := range tests {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Hour)
			q := &Queue{client: &grid.Client{}, met: map[string]time.Time{}, rested: time.Now().Add(-tt.busy)}
			for i, ago := range tt.met {
				q.met[fmt.Sprint(i)] = time.Now().Add(-ago)
			}
			rested := q.rested
			q.leaveGap()
			if got := time.Until(q.gap); got != tt.want {
				t.Errorf("%s: got a gap of %v, want %v", tt.name, got, tt.want)
			}
			if want := map[bool]time.Time{true: q.gap, false: rested}[tt.want > 0]; q.rested != want {
				t.Errorf("%s: it has left room at %v, want %v", tt.name, q.rested, want)
			}
			began := time.Now()
			if err := q.giveWay(t.Context()); err != nil || time.Since(began) != tt.want {
				t.Errorf("%s: waited for %v, %v, want %v", tt.name, time.Since(began), err, tt.want)
			}
		})
	}
}

func TestOnlyUnusedGapsEndTheWaitForOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := sheetstest.New(sheetstest.Options{TB: t})
		id := server.Create("book")
		q, other := initialized(t, server, id), initialized(t, server, id)
		commit := func(q *Queue) (waited time.Duration) {
			began := time.Now()
			assert.Must(t, q.turn(t.Context(), q.announce))
			return time.Since(began)
		}

		for range 2 * maxUnusedGaps {
			time.Sleep(time.Minute / 4)
			commit(other)
			commit(q)
			if waited := commit(q); waited != slot {
				t.Errorf("beside another process: waited for %v, want %v", waited, slot)
			}
		}

		commit(q)
		if waited := commit(q); waited != 0 {
			t.Errorf("after two unused gaps: waited for %v", waited)
		}
	})
}

// The winner's commit is already known when the loser backs off, so no later read makes up for it.
func TestABackoffIsNoUnusedGap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := sheetstest.New(sheetstest.Options{TB: t})
		id := server.Create("book")
		q, other := initialized(t, server, id), initialized(t, server, id)

		st, err := q.fresh(t.Context())
		assert.Must(t, err)
		assert.Must(t, other.turn(t.Context(), other.announce))
		if _, err := q.commit(t.Context(), st, change{}); !errors.Is(err, fence.ErrConflict) {
			t.Fatalf("got %v, want a lost race", err)
		}
		_, err = q.read(t.Context()) // As Submit does before it backs off.
		assert.Must(t, err)

		gaps := 0
		for range 2 * maxUnusedGaps {
			assert.Must(t, q.turn(t.Context(), q.announce))
			if time.Until(q.gap) > 0 {
				gaps++
			}
		}
		if gaps != maxUnusedGaps {
			t.Errorf("got %d gaps for the winner, want %d", gaps, maxUnusedGaps)
		}
	})
}

// The others may have forgotten the first announcement.
func TestAnOperationThatKeepsLosingAnnouncesItselfAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := sheetstest.New(sheetstest.Options{TB: t})
		q := initialized(t, server, server.Create("book"))
		server.ResetStats()

		tries := 0
		assert.Must(t, q.turn(t.Context(), func(context.Context) error {
			if tries++; tries <= 3*announceAfter {
				return errMoved
			}
			return nil
		}))
		if got := server.Stats()[sheetstest.OpBatchUpdate].Calls; got != 3 {
			t.Errorf("got %d empty commits, want 3", got)
		}
	})
}

// initialized returns a process without tables that is not paced, and that ends with the test.
func initialized(t *testing.T, server *sheetstest.Server, id string) *Queue {
	t.Helper()
	service, err := server.Service(t.Context())
	assert.Must(t, err)
	q := Open(service, id, Config{Quota: -1})
	t.Cleanup(func() { _ = q.Close(context.Background()) })
	assert.Must(t, q.Initialize(t.Context()))
	return q
}

// A process that had nothing to do has left room for others.
func TestIdleTimeIsRoomForOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for idle, want := range map[time.Duration]bool{slot: false, slot + 1: true} {
			q := &Queue{client: &grid.Client{}, gap: time.Now()}
			time.Sleep(idle)
			if err := q.giveWay(t.Context()); err != nil || q.rested.Equal(time.Now()) != want {
				t.Errorf("after %v: %v, and it has rested at %v", idle, err, q.rested)
			}
		}
	})
}

// After each lost race a process comes back sooner, so that it wins in the end.
func TestLosersComeBackSooner(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := &Queue{client: &grid.Client{}, met: map[string]time.Time{"a": time.Now(), "b": time.Now()}}
		for lost := time.Duration(1); lost <= 5; lost++ {
			err := q.failed(&state{fence: fence.State{Number: 7}}, fence.ErrConflict)
			if gap := time.Until(q.gap); gap < 0 || gap >= 2*slot/(lost+1) || q.lost != lost || q.rivals != 8 || errorOf(err).Code != CodeConflict {
				t.Errorf("after %d lost races: got a gap of %v, want less than %v", lost, gap, 2*slot/(lost+1))
			}
		}
		q.gap = time.Time{}
		if _ = q.failed(&state{}, fence.ErrDenied); !q.gap.IsZero() || q.lost != 5 {
			t.Error("a refusal counts as a lost race")
		}
	})
}

// The winner's gap grows with the latency to fit a sync. A backoff that grew too would use it up.
func TestTheOnlyLoserKeepsTheGapForItsCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slow := func(sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Delay: time.Second} }
		server := sheetstest.New(sheetstest.Options{TB: t, Faults: slow})
		q := initialized(t, server, server.Create("book"))
		q.met["winner"] = time.Now()

		for range 100 { // The backoff is random.
			q.lost = 0
			_ = q.failed(&state{}, fence.ErrConflict)
			if backoff := time.Until(q.gap); backoff >= slot/2 {
				t.Fatalf("got a backoff of %v in a gap of %v, want less than %v", backoff, q.gapFor(1), slot/2)
			}
		}
	})
}

// TestApplyGroups has groups of one batch. One that fails takes along only those that depend on it.
func TestApplyGroups(t *testing.T) {
	t.Parallel()
	one := func(id, key, dependsOn string) *group {
		rows := rowsOf(Transaction{ID: id, Tasks: []Task{put(id+"1", key)}, DependsOn: dependsOn}, 2, 1, StatusProcessing)
		return &group{id: id, rows: rows}
	}
	users := usersTable("x")
	ch, failed := applyGroups(&metaSheet{}, map[string]*table{"Users": users}, []*group{
		one("a", "a", ""), one("b", "x", ""), one("c", "c", "b"), one("d", "d", "c"), one("e", "e", "a"),
	})
	var got []string
	for _, r := range ch.rows {
		got = append(got, strings.TrimSpace(fmt.Sprint(r.transaction, " ", r.status, " ", r.code, " ", r.message)))
	}
	want := `a done; b failed conflict task "b1": a row with the key exists; c failed dependency_failed task "c1": the transaction it depends on failed; d failed dependency_failed task "d1": the transaction it depends on failed; e done`
	if text := strings.Join(got, "; "); text != want || failed != 3 {
		t.Errorf("got %s, and %d failed, want %s", text, failed, want)
	}
	if got, want := shorthand(users.requests()), "room 3+2, write 3:0"; got != want || len(ch.tables) != 1 {
		t.Errorf("got requests %q for %d tables, want %q", got, len(ch.tables), want)
	}
	broken := &metaSheet{rows: map[string]metaRow{mappingKey + "Users": {at: 3, text: "{"}}}
	if ch, failed = applyGroups(broken, map[string]*table{"Users": usersTable()}, []*group{one("a", "a", "")}); failed != 1 || ch.rows[0].code != string(CodeInvalidMeta) || len(ch.tables) > 0 {
		t.Errorf("a broken mapping: got %+v, want it to fail", ch)
	}
}

// TestRequestsAreFull: rows that do not fit beside others wait for the next request, and one group alone
// always fits.
func TestRequestsAreFull(t *testing.T) {
	t.Parallel()
	large := func(id string, bytes int) []queueRow {
		tx := Transaction{ID: id, Tasks: []Task{Insert(id, "S", "id", Row{"id": id, "note": strings.Repeat("x", bytes), "_version": 1})}}
		return rowsOf(tx, 2, 1, StatusPending)
	}
	var r request
	for i, step := range []struct {
		bytes int
		fits  bool
	}{{maxRequest, true}, {1, false}} {
		if got := r.add(large("a", step.bytes)); got != step.fits {
			t.Errorf("rows %d: got %v, want %v", i, got, step.fits)
		}
	}
	r = request{}
	for i, fits := range []bool{true, true, false} {
		if got := r.add(large("a", maxRequest/3)); got != fits {
			t.Errorf("a third of a request, number %d: got %v, want %v", i, got, fits)
		}
	}
	if len(r.rows) != 2 {
		t.Errorf("got %d rows, want those that fit", len(r.rows))
	}
}
