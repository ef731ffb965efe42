package stepcheck_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/stepcheck"
)

// purse is a state with each kind of memory through which a step can break the promise of ChecksFirst.
type purse struct {
	Cents  accounts
	Latest []int

	index accounts `json:"-"`
}

// overdraft is a rejection that can refer to any of them.
type overdraft struct {
	cents  accounts
	latest []int
}

func (*overdraft) Error() string { return "overdrawn" }

func (p purse) covers(d deposit) bool { return p.Cents[d.Account]+d.Cents >= 0 }

// indexed returns p with its index, which is a copy of Cents that is not stored.
func (p purse) indexed() purse {
	if p.index == nil {
		p.index = maps.Collect(maps.All(p.Cents))
	}
	return p
}

func promising(checksFirst bool, step func(purse, deposit) (purse, int, error)) subject {
	write := outbox.New(deposit.id, step, outbox.Config{ChecksFirst: checksFirst})
	return stepcheck.Subject[purse, deposit, int]{Write: write, Inputs: deposits()}
}

// quotesAnAppend changes nothing that the state shows. But the next append may write where its error points.
func quotesAnAppend(p purse, d deposit) (purse, int, error) {
	latest := append(p.Latest, d.Cents)
	if !p.covers(d) {
		return p, 0, fmt.Errorf("purse: %w", &overdraft{latest: latest})
	}
	return purse{Cents: with(p.Cents, d), Latest: latest}, d.Cents, nil
}

func TestEachWayToBreakChecksFirstFails(t *testing.T) {
	const (
		inPlace      = `"a step changes nothing in place" broken.*changed the given state`
		changedError = `"with ChecksFirst, a rejection does not change.*" broken.*a later input has changed the rejection`
	)
	scratch, reused := accounts{}, &overdraft{}

	tests := []struct {
		name, want string
		step       func(purse, deposit) (purse, int, error)
	}{
		{"a change ahead of the check", inPlace, func(p purse, d deposit) (purse, int, error) {
			cents, row, err := rejectsAfterChange(p.Cents, d)
			return purse{Cents: cents}, row, err
		}},
		{"a change to an index ahead of the check", `"the store and the answers equal the model" broken`, func(p purse, d deposit) (purse, int, error) {
			p = p.indexed()
			if !p.covers(d) {
				p.index[d.Account] += d.Cents
				return p, 0, errPoor
			}

			p.index = with(p.index, d)
			p.Cents = maps.Clone(p.index)
			return p, d.Cents, nil
		}},
		{"an error with a map of the state", inPlace, func(p purse, d deposit) (purse, int, error) {
			if !p.covers(d) {
				return p, 0, &overdraft{cents: p.Cents}
			}
			if p.Cents == nil {
				p.Cents = accounts{}
			}
			p.Cents[d.Account] += d.Cents
			return p, d.Cents, nil
		}},
		{"an error with an index", changedError, func(p purse, d deposit) (purse, int, error) {
			p = p.indexed()
			if !p.covers(d) {
				return p, 0, &overdraft{cents: p.index}
			}

			p.Cents = with(p.Cents, d)
			p.index[d.Account] = p.Cents[d.Account]
			return p, d.Cents, nil
		}},
		{"an error with a map outside the step", changedError, func(p purse, d deposit) (purse, int, error) {
			scratch[d.Account] = d.Cents
			if !p.covers(d) {
				return p, 0, &overdraft{cents: scratch}
			}
			return purse{Cents: with(p.Cents, d)}, d.Cents, nil
		}},
		{"one error for all inputs", changedError, func(p purse, d deposit) (purse, int, error) {
			if !p.covers(d) {
				reused.latest = []int{d.Cents}
				return p, 0, reused
			}
			return purse{Cents: with(p.Cents, d)}, d.Cents, nil
		}},
		{"an error with the result of an append", changedError, quotesAnAppend},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { mustFail(t, promising(true, test.step), test.want) })
	}
}

func TestAStepThatKeepsChecksFirstPasses(t *testing.T) {
	t.Parallel()
	promising(true, func(p purse, d deposit) (purse, int, error) {
		latest := append(slices.Clone(p.Latest), d.Cents)
		if !p.covers(d) {
			return p, 0, &overdraft{cents: p.Cents, latest: latest} // No input changes that map.
		}
		return purse{Cents: with(p.Cents, d), Latest: latest}, d.Cents, nil
	}).Check(t, t)
}

// Without the promise, the outbox gives such an error a state of its own.
func TestAnErrorMayReferToAnAppendByDefault(t *testing.T) {
	t.Parallel()
	promising(false, quotesAnAppend).Check(t, t)
}
