package copying_test

import (
	"context"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/cmd/ferryctl/internal/copying"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

// move has a source with a record that has rows, one that has none, and a log.
type move struct {
	*testing.T
	from, to, receipts kind
}

func newMove(t *testing.T) move {
	m := move{t, newKind(t), newKind(t), newKind(t)}
	assert.Must(t, m.from.Register(t.Context(), "view"))
	write(t, m.from, "rows", 1, 1)
	write(t, m.from, "plain", 1, 0)
	post(t, m.from, "log", 5, 3, 1)
	return m
}

// copy copies with Delete to a wrapper of m.to.
func (m move) copy(to kind, force bool) error {
	c := &copying.Copy{From: m.from, To: to, Delete: true, Grow: func(int64) {}, Step: func() {}}
	c.Differs = func(key string, why error) { m.Error(key, why) }

	guarded := copying.Guarded{Copy: c, Receipts: m.receipts, Kind: "test", Force: force}
	if err := guarded.Check(m.Context()); err != nil {
		return err
	}
	return guarded.Run(m.Context())
}

// wantRefusal checks that a copy is refused, and that Force then makes the target a copy again.
func (m move) wantRefusal() {
	before := held(m.T, m.to)
	assert.ErrorIs(m, m.copy(m.to, false), copying.ErrInUse)
	assert.Equal(m, held(m.T, m.to), before)

	assert.Must(m, m.copy(m.to, true))
	assert.Equal(m, held(m.T, m.to), held(m.T, m.from))
	assert.Must(m, m.copy(m.to, false))
}

// uses are the ways in which a program changes a store.
var uses = map[string]func(t *testing.T, e kind){
	"a new row":             func(t *testing.T, e kind) { write(t, e, "rows", 2, 2) },
	"a record without rows": func(t *testing.T, e kind) { write(t, e, "plain", 2, 0) },
	"a new record":          func(t *testing.T, e kind) { write(t, e, "new", 1, 0) },
	"a new entry":           func(t *testing.T, e kind) { post(t, e, "log", 1, 3, 1) },
	"a new log":             func(t *testing.T, e kind) { post(t, e, "new", 2, 2, 1) },
	"a deletion": func(t *testing.T, e kind) {
		assert.Must(t, e.Delete(t.Context(), "plain", assert.Value(e.Read(t.Context(), "plain")).Fence))
	},
	"an expiry": func(t *testing.T, e kind) {
		fence := assert.Value(e.Read(t.Context(), "rows")).Fence
		rows := assert.Value(e.Rows(t.Context(), "rows"))
		assert.Must(t, e.RemoveRows(t.Context(), "rows", fence, []string{rows[0].ID}))
	},
	"a trim": func(t *testing.T, e kind) {
		_, _, err := e.TrimLog(t.Context(), "log", 1)
		assert.Must(t, err)
	},
	"a delivery": func(t *testing.T, e kind) {
		mark := assert.Value(e.ReadLog(t.Context(), "log", nil)).Marks[0]
		assert.Value(e.MoveMark(t.Context(), "log", mark, backends.Move{Shown: 5}))
	},
}

func TestACopyFollowsItsSourceAndSparesATargetInUse(t *testing.T) {
	t.Parallel()
	for name, use := range uses {
		t.Run(name, func(t *testing.T) {
			m := newMove(t)
			assert.Must(t, m.copy(m.to, false))
			use(t, m.to)
			m.wantRefusal()

			use(t, m.from)
			assert.Must(t, m.copy(m.to, false))
			assert.Equal(t, held(t, m.to), held(t, m.from))
		})
	}
}

func TestACopySparesATargetWithoutAReceipt(t *testing.T) {
	t.Parallel()
	m := newMove(t)
	write(t, m.to, "plain", 2, 0)
	m.wantRefusal()
}

var errBroken = failure.New("broken")

// unmovable is a target that fails in the last step of a copy.
type unmovable struct{ kind }

func (unmovable) MoveMark(context.Context, string, backends.Mark, backends.Move) (backends.Mark, error) {
	return backends.Mark{}, errBroken
}

func TestAnInterruptedCopyResumesUnlessTheTargetHasGoneOn(t *testing.T) {
	t.Parallel()
	interrupted := func() move {
		m := newMove(t)
		assert.ErrorIs(t, m.copy(unmovable{m.to}, false), errBroken)
		return m
	}

	m := interrupted()
	uses["a new row"](t, m.from)
	uses["a new entry"](t, m.from)
	assert.Must(t, m.copy(m.to, false))

	for _, name := range []string{"a new row", "a new entry"} {
		m := interrupted()
		uses[name](t, m.to)
		m.wantRefusal()
	}
}
