package projected_test

import (
	"context"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

// returning makes the Write of w store its record, and return what result makes of the one that was read.
func returning(w write, result func(read record) record) write {
	w.Fold.Write = func(s *store, ctx context.Context, key string, read, next record) (record, error) {
		_, err := s.Commit(ctx, key, read, next)
		return result(read), err
	}
	return w
}

func zeroRecord(record) record      { return record{} }
func readRecord(read record) record { return read }

func TestARecordThatWriteHasNotReturnedIsRead(t *testing.T) {
	t.Parallel()
	for name, result := range map[string]func(record) record{"zero": zeroRecord, "read": readRecord} {
		t.Run(name, func(t *testing.T) {
			s := newStore()
			call := returning(whole(0), result).Provide(s).Call
			wantProjected := func(input string, view ...string) {
				t.Helper()
				assert.Equal(t, assert.Value(call(t.Context(), "k", []string{input}))[0].Status, projected.Projected)
				assert.EqualSlices(t, s.shown("k"), view)
				assert.EqualSlices(t, s.take(), []string{"read", "commit", "read", "project"})
			}

			wantProjected("a", "a")
			wantProjected("b", "a", "b")
			s.add("k", "pending")
			wantProjected("c", "a", "b", "pending", "c")
		})
	}
}

func TestCommitDecides_AFailedReadOfTheStoredRecordFailsNoCall(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		fail func(read int) error
		want projected.Status
	}{
		"once":    {func(read int) error { return map[int]error{2: refused}[read] }, projected.Projected},
		"always":  {func(int) error { return refused }, projected.Committed},
		"a panic": {func(int) error { panic("a bug") }, projected.Committed},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			s := newStore()
			s.on = func(op string, n int) error {
				if op == "read" && n > 1 {
					return test.fail(n)
				}
				return nil
			}

			got := assert.Value(returning(whole(1), zeroRecord).Provide(s).Call(t.Context(), "k", []string{"a"}))[0]

			assert.Equal(t, got.Status, test.want)
			assert.Equal(t, got.Result, "0")
			assert.Equal(t, got.Err != nil, test.want == projected.Committed)
			assert.Equal(t, s.records["k"].pending(), test.want == projected.Committed)
		})
	}
}

func TestMinimalIO_ARecordThatIsNotPendingIsNotReadAgain(t *testing.T) {
	t.Parallel()

	t.Run("a rejection on an absent key", func(t *testing.T) {
		s := newStore()
		call := returning(whole(0), zeroRecord).Provide(s).Call
		mustCall(t, call, "other", []string{"a"})
		s.take()

		mustCall(t, call, "k", []string{"bad"})
		assert.EqualSlices(t, s.take(), []string{"read"})
	})

	t.Run("a write that also projects", func(t *testing.T) {
		s, w := newStore(), whole(0)
		w.Fold.Write = func(s *store, ctx context.Context, key string, read, next record) (record, error) {
			next.behind = false
			return s.Commit(ctx, key, read, next)
		}

		mustCall(t, w.Provide(s).Call, "k", []string{"a"})
		assert.EqualSlices(t, s.take(), []string{"read", "commit"})
	})

	t.Run("a step that removes the record", func(t *testing.T) {
		s, w := newStore(), returning(whole(0), zeroRecord)
		s.add("k", "a")
		w.Fold.Step = func(record, string) (record, string, bool) { return record{}, "", true }

		mustCall(t, w.Provide(s).Call, "k", []string{"remove"})
		assert.EqualSlices(t, s.take(), []string{"read", "commit"})
	})
}
