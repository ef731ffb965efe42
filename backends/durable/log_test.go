package durable_test

import (
	"context"
	"errors"
	"iter"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

// Laws UniqueFences, UniqueIDs, DenseOffsets, MonotonicCheckpoints, DiscoverableBacklog,
// EveryViewTracked, RecordedSkips, SafeTrimming and AtomicDeletion: see storetest.Logs.
func TestLogs(t *testing.T) {
	t.Parallel()
	enginetest.Logs(t, func(string) durable.LogEngine { return newLogMaps() }, enginetest.Options{})
}

// lastOf returns the last error that a listing yields, and how many others it has yielded.
func lastOf[T any](all iter.Seq2[T, error]) (others int, last error) {
	for _, err := range all {
		if err != nil {
			last = err
		} else {
			others++
		}
	}
	return others, last
}

// TestFailuresOfLogs has an engine fail: its class and cause are kept, with the operation and the
// key put to them.
func TestFailuresOfLogs(t *testing.T) {
	t.Parallel()
	engine, cause := newLogMaps(), errors.New("cause")
	s := durable.NewLog[int, int, string, int](engine)
	var log backends.Log[int, string, int]
	calls := map[string]func(context.Context) error{
		"read":    func(ctx context.Context) error { _, err := s.Read(ctx, 7); return err },
		"commit":  func(ctx context.Context) error { _, err := s.Commit(ctx, 7, log, log.Append("a", 1, 1)); return err },
		"entries": func(ctx context.Context) error { _, err := lastOf(s.Entries(ctx, 7, 0, 9)); return err },
		"move": func(ctx context.Context) error {
			_, err := s.Move(ctx, 7, backends.Mark{}, backends.Move{})
			return err
		},
		"left":     func(ctx context.Context) error { _, err := s.Left(ctx, 7, "view"); return err },
		"progress": func(ctx context.Context) error { _, _, err := s.Progress(ctx, "view"); return err },
		"drop":     func(ctx context.Context) error { return s.Drop(ctx, "view") },
		"list":     func(ctx context.Context) error { _, err := lastOf(s.Behind(ctx, "view")); return err },
		"register": func(ctx context.Context) error { return s.Register(ctx, "view") },
		"trim":     func(ctx context.Context) error { _, err := s.Trim(ctx, 7, 1); return err },
		"delete":   func(ctx context.Context) error { return s.Delete(ctx, 7, log.Stored(1, nil)) },
		"lag":      func(ctx context.Context) error { _, err := s.Lag(ctx, "view"); return err },
	}
	withoutKey := []string{"list", "register", "progress", "drop", "lag"}
	for _, class := range []error{backends.ErrConflict, backends.ErrRefused, backends.ErrUnknown} {
		engine.fail = &backends.Error{Op: "engine", Key: "engine", Class: class, Err: cause}
		for op, call := range calls {
			var key any = 7
			if slices.Contains(withoutKey, op) {
				key = nil
			}
			e, ok := errors.AsType[*backends.Error](call(t.Context()))
			if !ok || e.Op != op || e.Key != key || !errors.Is(e.Class, class) || !errors.Is(e.Err, cause) {
				t.Errorf("%s: got %v, want %v: %v", op, e, class, cause)
			}
		}
	}
	engine.fail = nil // With a context that has ended, the engine is not asked.
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for op, call := range calls {
		e, ok := errors.AsType[*backends.Error](call(ended))
		if !ok || e.Op != op || (e.Key == nil) != slices.Contains(withoutKey, op) || !errors.Is(e.Class, backends.ErrUnknown) || !errors.Is(e.Err, context.Canceled) {
			t.Errorf("%s: got %v, want the end of the context", op, e)
		}
	}
}

// Entries that are trimmed while they are read are not skipped silently.
func TestTrimmedWhileItIsRead(t *testing.T) {
	t.Parallel()
	s := durable.NewLog[string, int, int, int](newLogMaps())
	var none, log backends.Log[int, int, int]
	for n := range 9 {
		log = log.Append(n, n, 0)
	}
	assert.Must(t, assert.Err(s.Commit(t.Context(), "k", none, log)))
	read := func(from, trim int64) (got []int, last error) {
		for at, err := range s.Entries(t.Context(), "k", from, 8) {
			if last = err; err != nil {
				continue
			}
			if got = append(got, at.Entry); len(got) == 1 {
				assert.Must(t, assert.Err(s.Trim(t.Context(), "k", trim)))
			}
		}
		return got, last
	}
	if got, err := read(-3, 2); !slices.Equal(got, []int{0, 1, 2, 3, 4, 5, 6, 7}) || err != nil {
		t.Errorf("trimmed as far as it was read: got %v, %v, want all", got, err)
	}
	if got, err := read(0, 5); !slices.Equal(got, []int{2, 3}) || !errors.Is(err, backends.ErrConflict) {
		t.Errorf("trimmed further: got %v, %v, want those before and a conflict", got, err)
	}
}

// TestLogsKeepNothingThatWouldGetLost: what cannot be stored as it is, is refused before anything
// is sent (law LosslessEncoding).
func TestLogsKeepNothingThatWouldGetLost(t *testing.T) {
	t.Parallel()
	engine := newLogMaps()
	s := durable.NewLog[string, string, string, string](engine)
	odd := "\xff"
	var log backends.Log[string, string, string]
	for what, next := range map[string]backends.Log[string, string, string]{
		"a state": log.Append("a", "", odd), "an entry": log.Append("a", odd, ""),
	} {
		_, err := s.Commit(t.Context(), "k", log, next)
		if !errors.Is(err, backends.ErrRefused) || !failure.IsPermanent(err) || len(engine.logs) != 0 {
			t.Errorf("%s: got %v with %d logs, want it refused for good", what, err, len(engine.logs))
		}
	}
	ids := codec.Codec[int, string]{ // Two identities have one text.
		Encode: func(int) (string, error) { return "1", nil },
		Decode: func(string) (int, error) { return 1, nil },
	}
	numbers := durable.NewLogWith(engine, durable.LogCodecs[string, int, int, int]{IDs: ids})
	var none backends.Log[int, int, int]
	_, commitErr := numbers.Commit(t.Context(), "k", none, none.Append(2, 0, 0))
	_, readErr := numbers.ReadFor(t.Context(), "k", []int{2})
	for _, err := range []error{commitErr, readErr} {
		assert.ErrorIs(t, err, backends.ErrInvalid)
	}
}

// TestUndecodableLogs reads what another build has written. The entries before one that cannot be
// decoded are yielded.
func TestUndecodableLogs(t *testing.T) {
	t.Parallel()
	engine := newLogMaps()
	var log backends.Log[any, string, any]
	log = log.Append("a", 1, 1).Append("b", 2, 1).Append("c", 3, 1).Append("d", "text", "text")
	assert.Must(t, assert.Err(durable.NewLog[string, any, string, any](engine).Commit(t.Context(), "k", backends.Log[any, string, any]{}, log)))
	_, stateErr := durable.NewLog[string, int, string, any](engine).Read(t.Context(), "k")
	s := durable.NewLog[string, any, string, int](engine)
	_, foundErr := s.ReadFor(t.Context(), "k", []string{"d"})
	n, entriesErr := lastOf(s.Entries(t.Context(), "k", 0, 9))
	for what, err := range map[string]error{"state": stateErr, "entry looked for": foundErr, "entry": entriesErr} {
		e, ok := errors.AsType[*backends.Error](err)
		if !ok || !errors.Is(e.Class, backends.ErrRefused) || e.Key != "k" || !errors.Is(err, backends.ErrUndecodable) {
			t.Errorf("%s: got %v, want it undecodable", what, err)
		}
	}
	if n != 3 {
		t.Errorf("got %d entries, want the 3 before", n)
	}
	if _, err := s.ReadFor(t.Context(), "k", []string{"a"}); err != nil {
		t.Errorf("an entry that nobody asked for: got %v, want no harm", err)
	}
}
