package projected_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type posting struct {
	ID     string
	Amount int
}

func (p posting) ident() string { return p.ID }

type (
	ledger = backends.LogStore[string, int, string, int]
	txLog  = backends.Log[int, string, int]
)

// bank is a store of logs with the statements that are made of them.
type bank struct {
	ledger
	mu         sync.Mutex
	statements map[string][]int // guarded by mu
	down       error            // guarded by mu; why rows are refused
}

func newBank() *bank {
	return &bank{ledger: memory.NewLogOf[ledger](), statements: map[string][]int{}}
}

func (b *bank) put(_ context.Context, key string, rows []backends.At[string, int]) []error {
	b.mu.Lock()
	defer b.mu.Unlock()
	errs := make([]error, len(rows))
	for i, row := range rows {
		if errs[i] = b.down; b.down == nil && int(row.Pos) == len(b.statements[key]) {
			b.statements[key] = append(b.statements[key], row.Entry)
		}
	}
	return errs
}

// summing returns a pipeline that answers a posting with the sum of all amounts, and a replay with -1.
func summing[R ledger](retries int, view projected.LogView[R, string, string, txLog]) projected.ProjectedWrite[R, *backends.Error, string, posting, string, txLog, int] {
	step := func(sum int, p posting, _ int64) (int, int, int, bool) {
		return sum + p.Amount, p.Amount, sum + p.Amount, true
	}
	return projected.OnLogs(posting.ident, step, func(backends.At[string, int]) int { return -1 }, schedule.Recurs(retries), view)
}

var (
	statement = projected.Tail("statement", (*bank).put)
	keep      = summing(5, statement)
)

func TestTail(t *testing.T) {
	t.Parallel()
	b := newBank()
	assert.Must(t, statement.Register(b, t.Context()))
	call := keep.Provide(b).Call
	for n := range 300 {
		outcomes, err := call(t.Context(), "acme", []posting{{fmt.Sprint(2 * n), 1}, {fmt.Sprint(2*n + 1), 2}})
		if err != nil || outcomes[0].Status != projected.Projected || outcomes[1].Status != projected.Projected {
			t.Fatalf("got %v, %v", outcomes, err)
		}
	}
	outcomes, err := call(t.Context(), "acme", []posting{{"7", 2}})
	if err != nil || outcomes[0].Result != -1 {
		t.Errorf("a replay: got %v, %v", outcomes, err)
	}
	assert.Equal(t, len(b.statements["acme"]), 600)
	b.down = &backends.Error{Op: "put", Class: backends.ErrRefused}
	outcomes, err = call(t.Context(), "acme", []posting{{"late", 5}, {"8", 1}})
	if err != nil || outcomes[0].Status != projected.Committed || outcomes[1].Status != projected.Projected {
		t.Errorf("got %v, %v", outcomes, err)
	}
	b.down = nil
	if left, err := keep.Provide(b).Resume(t.Context(), "acme"); err != nil || len(left) > 0 {
		t.Errorf("got %v, %v", left, err)
	}
	if got := b.statements["acme"]; !slices.Equal(got[598:], []int{1, 2, 5}) {
		t.Errorf("got %v", got[598:])
	}
}

// A view that nobody has registered is complete all the same, for keys of which it was late too.
func TestAViewRegistersItself(t *testing.T) {
	t.Parallel()
	b := newBank()
	mustCall(t, keep.Fold.Provide(b).Call, "early", []posting{{"1", 3}})
	outcomes, err := keep.Provide(b).Call(t.Context(), "acme", []posting{{"1", 3}, {"2", 4}})
	if err != nil || outcomes[1].Status != projected.Projected || !slices.Equal(b.statements["acme"], []int{3, 4}) {
		t.Errorf("got %v, %v and the rows %v", outcomes, err, b.statements["acme"])
	}
	for key, err := range statement.PendingKeys(b, t.Context()) {
		if key != "early" || err != nil {
			t.Errorf("pending: got %v, %v, want early", key, err)
		}
		if left, err := keep.Provide(b).Resume(t.Context(), key); err != nil || len(left) > 0 {
			t.Errorf("got %v, %v", left, err)
		}
	}
	assert.EqualSlices(t, b.statements["early"], []int{3})
}

// overtaken is a store that gets an entry while a view is being registered, by a process that
// brings the view up to date.
type overtaken struct {
	ledger
	other func() error
}

func (s overtaken) Register(ctx context.Context, view string) error {
	return errors.Join(s.ledger.Register(ctx, view), s.other())
}

func TestAViewThatIsAheadStaysThere(t *testing.T) {
	t.Parallel()
	shown := int64(0)
	view := projected.StateView("balance", func(_ *bank, _ context.Context, _ string, _ int, version int64) error {
		shown = max(shown, version)
		return nil
	})
	write := summing(0, view)
	store := memory.NewLogOf[ledger]()
	slow := overtaken{store, func() error {
		_, err := write.Provide(&bank{ledger: store}).Call(t.Context(), "acme", []posting{{"2", 4}})
		return err
	}}
	outcomes, err := write.Provide(&bank{ledger: slow}).Call(t.Context(), "acme", []posting{{"1", 3}})
	if err != nil || outcomes[0].Status != projected.Projected || shown != 2 {
		t.Errorf("got %v, %v and %d entries in the view, want 2", outcomes, err, shown)
	}
}

// Law IndividualOutcomes: a view that is down holds up its own entries only, and says its name.
func TestViews(t *testing.T) {
	t.Parallel()
	b := newBank()
	balance := map[string]int{}
	sum := projected.StateView("balance", func(_ *bank, _ context.Context, key string, state int, version int64) error {
		balance[key] = state
		return nil
	})
	both := projected.Views(statement, sum)
	assert.Must(t, both.Register(b, t.Context()))
	write := projected.New(keep.Fold, both.Pending, both.Project).Provide(b)
	b.down = &backends.Error{Op: "put", Class: backends.ErrRefused}
	outcomes, err := write.Call(t.Context(), "acme", []posting{{"1", 3}, {"2", 4}})
	if err != nil || outcomes[0].Status != projected.Committed || !strings.Contains(fmt.Sprint(outcomes[0].Err), `view "statement"`) {
		t.Errorf("got %v, %v, want committed, because of the view statement", outcomes, err)
	}
	assert.Equal(t, balance["acme"], 7)
	b.down = nil
	if left, err := write.Resume(t.Context(), "acme"); err != nil || len(left) > 0 || len(b.statements["acme"]) != 2 {
		t.Errorf("got %v, %v and %v, want all rows", left, err, b.statements["acme"])
	}
}

// Views that are joined are registered, found and listed together. What fails names its view.
func TestViewsTogether(t *testing.T) {
	t.Parallel()
	b, full := newBank(), errors.New("full")
	sum := projected.StateView("balance", func(*bank, context.Context, string, int, int64) error { return full })
	both := projected.Views(statement, sum)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := both.Register(b, ended); both.Name != "statement, balance" || err == nil || !strings.HasPrefix(err.Error(), `view "statement": `) {
		t.Errorf("%s: got %v, want the view that was not registered", both.Name, err)
	}
	assert.Must(t, both.Register(b, t.Context()))
	mustCall(t, keep.Fold.Provide(b).Call, "acme", []posting{{"1", 3}})
	write := projected.New(keep.Fold, both.Pending, both.Project).Provide(b)
	want := func(message string, listed int, status projected.Status) {
		t.Helper()
		if _, err := write.Resume(t.Context(), "acme"); !strings.Contains(fmt.Sprint(err), message) {
			t.Errorf("got %v, want %s", err, message)
		}
		times := 0
		for key, err := range both.PendingKeys(b, t.Context()) {
			if times++; key != "acme" || err != nil {
				t.Errorf("listed: got %q, %v, want acme", key, err)
			}
		}
		for range both.PendingKeys(b, t.Context()) {
			break
		}
		log, err := b.ReadFor(t.Context(), "acme", []string{"1"})
		assert.Must(t, err)
		if got, err := both.Find(b, t.Context(), "acme", log, "1"); got != status || err != nil || times != listed {
			t.Errorf("got %v, %v, listed %d times, want %v, %d times", got, err, times, status, listed)
		}
	}
	b.down = errors.New("down")
	want("view \"statement\": down\nview \"balance\": full", 2, projected.Committed)
	b.down = nil
	want(`view "balance": full`, 1, projected.Committed)
	full = nil
	want("<nil>", 0, projected.Projected)
}

// A view that needs more than one visit is no failure. Beside one that fails it does not hide that.
func TestViewsThatNeedMoreVisits(t *testing.T) {
	t.Parallel()
	for _, down := range []error{nil, &backends.Error{Op: "put", Class: backends.ErrRefused}} {
		assert.RunInBubble(t, fmt.Sprint(down), func(t *testing.T) {
			b := newBank()
			b.down = down
			long := projected.Tail("long", func(_ *bank, _ context.Context, _ string, rows []backends.At[string, int]) []error {
				return make([]error, len(rows))
			})
			both := projected.Views(long, statement)
			assert.Must(t, both.Register(b, t.Context()))
			const moreThanAVisitShows = 20_000
			mustCall(t, keep.Fold.Provide(b).Call, "acme", postings(0, moreThanAVisitShows))
			sweeper := projected.NewSweeper(projected.New(keep.Fold, both.Pending, both.Project), b, both.PendingKeys)
			log := logOf(sweeper, slog.LevelDebug)
			stop := sweep(t, sweeper)
			time.Sleep(10 * time.Second)
			stop()
			if failed := strings.Contains(log.String(), `msg="sweeping failed" key=acme`); failed != (down != nil) {
				t.Errorf("a visit was logged as failed: got %v, want %v:\n%s", failed, down != nil, log.String())
			}
			if further := strings.Contains(log.String(), `level=DEBUG msg="the view has come further" key=acme`); further != (down == nil) {
				t.Errorf("a visit was logged as successful: got %v, want %v:\n%s", further, down == nil, log.String())
			}
		})
	}
}
