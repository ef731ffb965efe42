package faults_test

import (
	"context"
	"errors"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim"
)

type logs = backends.LogStore[string, int, string, string]

func TestLogsWithoutFaultsKeepTheContract(t *testing.T) {
	t.Parallel()
	kit := sim.ForLogStore(func(*testing.T) logs {
		return faults.Logs(faults.New(faults.Plan{}), memory.NewLogOf[logs]())
	})
	kit.VirtualTime, kit.Histories = true, 500
	kit.Test(t)
}

// A call that is refused was not carried out, and one whose answer is lost was.
func TestFaultsOfLogsAreTrue(t *testing.T) {
	t.Parallel()
	calls := map[string]struct {
		mix  func(*faults.Plan) *faults.Mix
		call func(store logs, log backends.Log[int, string, string]) error
		done func(backends.Log[int, string, string]) bool // nil for calls that only read
	}{
		"read": {func(p *faults.Plan) *faults.Mix { return &p.Read }, func(store logs, _ backends.Log[int, string, string]) error {
			_, err := store.Read(ctx, "k")
			return err
		}, nil},
		"entries": {func(p *faults.Plan) *faults.Mix { return &p.Read }, func(store logs, _ backends.Log[int, string, string]) error {
			for _, err := range store.Entries(ctx, "k", 0, 1) {
				return err
			}
			return nil
		}, nil},
		"left": {func(p *faults.Plan) *faults.Mix { return &p.Read }, func(store logs, _ backends.Log[int, string, string]) error {
			_, err := store.Left(ctx, "k", "view")
			return err
		}, nil},
		"list": {func(p *faults.Plan) *faults.Mix { return &p.List }, func(store logs, _ backends.Log[int, string, string]) (last error) {
			for _, err := range store.Behind(ctx, "view") {
				last = err
			}
			return last
		}, nil},
		"commit": {func(p *faults.Plan) *faults.Mix { return &p.Commit }, func(store logs, log backends.Log[int, string, string]) error {
			_, err := store.Commit(ctx, "k", log, log.Append("2", "b", 2))
			return err
		}, func(log backends.Log[int, string, string]) bool { return log.Len == 2 }},
		"move": {func(p *faults.Plan) *faults.Mix { return &p.Clear }, func(store logs, log backends.Log[int, string, string]) error {
			_, err := store.Move(ctx, "k", log.Marks[0], backends.Move{Shown: 1})
			return err
		}, func(log backends.Log[int, string, string]) bool { return log.Marks[0].Shown == 1 }},
	}
	for name, c := range calls {
		for _, tt := range []struct {
			mix  faults.Mix
			want error
			done bool
		}{
			{faults.Mix{Throttle: always}, backends.ErrRefused, false},
			{faults.Mix{Lost: always}, backends.ErrUnknown, true},
			{faults.Mix{}, nil, true},
		} {
			inner := memory.NewLogOf[logs]()
			_, err := inner.Commit(ctx, "k", backends.Log[int, string, string]{}, backends.Log[int, string, string]{}.Append("1", "a", 1))
			if err = errors.Join(err, inner.Register(ctx, "view")); err != nil {
				t.Fatal(err)
			}
			first, err := inner.ReadFor(ctx, "k", []string{"2"})
			assert.Must(t, err)
			var plan faults.Plan
			*c.mix(&plan) = tt.mix
			if err := c.call(faults.Logs(faults.New(plan), inner), first); !errors.Is(err, tt.want) {
				t.Errorf("%s: got %v, want %v", name, err, tt.want)
			}
			now, err := inner.Read(ctx, "k")
			if err != nil || c.done != nil && c.done(now) != tt.done {
				t.Errorf("%s, %v: got %+v, %v, want it done: %v", name, tt.want, now, err, tt.done)
			}
		}
	}
}

func TestLogsForwardRegisterKey(t *testing.T) {
	t.Parallel()
	type registrar interface {
		RegisterKey(ctx context.Context, key, view string) error
	}
	tests := []struct {
		inner logs
		marks map[string]int
	}{
		{memory.NewLogOf[logs](), map[string]int{"k": 1, "other": 0}},
		{struct{ logs }{memory.NewLogOf[logs]()}, map[string]int{"k": 1, "other": 1}}, // It has no RegisterKey.
	}
	for _, test := range tests {
		store, empty := faults.Logs(faults.New(faults.Plan{}), test.inner), backends.Log[int, string, string]{}
		for key := range test.marks {
			assert.Must(t, assert.Err(store.Commit(ctx, key, empty, empty.Append("1", "a", 1))))
		}
		assert.Must(t, store.(registrar).RegisterKey(ctx, "k", "view"))
		for key, want := range test.marks {
			if log, err := store.Read(ctx, key); len(log.Marks) != want || err != nil {
				t.Errorf("%T, key %s: got %d checkpoints, %v, want %d", test.inner, key, len(log.Marks), err, want)
			}
		}
	}
}
