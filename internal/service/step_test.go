package service_test

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
)

func TestAnAcceptedCommandIsStoredWithItsEventsAndTheState(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withVersion(3))
		b.apply("a", change{Add: 1})

		result, err := b.submit("a", "deposit", change{Add: 5})
		assert.Must(db, err)
		assert.Equal(db, result.Row.Pos, 1)

		row := db.lastRow("a")
		assert.Equal(db, row.ID, "deposit")
		assert.DeepEqual(db, *row.Entry, envelope.Entry{Time: time.Now().UnixMicro(), Command: added(5), Events: []envelope.Value{added(5)}})
		assert.Equal(db, db.log("a").State, envelope.Head{Version: 3, State: `{"Balance":6}`})
	})
}

func TestARejectionIsStoredWithoutEvents(t *testing.T) {
	for name, test := range map[string]struct {
		err               error
		rejection, detail string
	}{
		"plain":         {overdrawn, "overdrawn", ""},
		"wrapped":       {fmt.Errorf("by 5: %w", overdrawn), "overdrawn", "by 5: overdrawn"},
		"invalid UTF-8": {fmt.Errorf("\xff: %w", rejection("no\xff")), "no\uFFFD", "\uFFFD: no\uFFFD"},
	} {
		runCase(t, name, func(db *database) {
			b := db.open(beforeDecide(func(account, change) error { return test.err }))

			result, err := b.submit("a", "1", change{Add: 5})
			assert.Must(db, err)
			assert.Equal(db, result.Row.Entry.Rejection, test.rejection)
			assert.Equal(db, result.Row.Entry.Detail, test.detail)

			want := envelope.Entry{Time: time.Now().UnixMicro(), Command: added(5), Rejection: test.rejection, Detail: test.detail}
			assert.DeepEqual(db, *db.lastRow("a").Entry, want)
			assert.Equal(db, b.balance("a"), 0)
		})
	}
}

// together submits commands to the key "a" so that they share one batch, after a deposit of 100. It returns their errors.
func (b bank) together(commands ...any) []error {
	release := b.db.hold("a")

	var results []chan error
	for i, command := range append([]any{change{Add: 100}}, commands...) {
		results = append(results, background(func() error { return assert.Err(b.submit("a", fmt.Sprint(i), command)) }))
	}
	release()

	var errs []error
	for _, result := range results {
		errs = append(errs, <-result)
	}
	assert.Must(b.db, errs[0])
	return errs[1:]
}

func TestACommandThatFailsStoresNothingAndSparesItsBatch(t *testing.T) {
	culprit := change{Add: 50}
	deciding := func(do func() ([]any, error)) option {
		return func(d *service.Definition) {
			d.Decide = func(state, command any) ([]any, error) {
				if command == culprit {
					return do()
				}
				return decide(state, command)
			}
		}
	}

	for want, failure := range map[string]option{
		"broken":            deciding(func() ([]any, error) { return []any{culprit}, errBroken }),
		"decide panics":     deciding(func() ([]any, error) { panic("decide panics") }),
		"empty Rejection":   deciding(func() ([]any, error) { return nil, rejection("") }),
		"Definition.Events": deciding(func() ([]any, error) { return []any{culprit, "no event"}, nil }),
		"evolve panics": func(d *service.Definition) {
			d.Evolve = func(state, event any) any {
				if event == culprit {
					panic("evolve panics")
				}
				return evolve(state, event)
			}
		},
	} {
		runCase(t, want, func(db *database) {
			b := db.open(failure)

			errs := b.together(change{Add: 1}, culprit, change{Add: 2})
			assert.NoError(db, errs[0])
			assert.ErrorContains(db, errs[1], want)
			assert.NoError(db, errs[2])
			assert.Equal(db, b.balance("a"), 103)
			assert.Equal(db, db.log("a").Len, 3)
		})
	}
}

func TestEachCommandOfABatchSeesTheEventsBeforeIt(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()

		commits := db.count(opCommit, func() { b.together(change{Add: -60}, change{Add: -60}, change{Add: -40}) })
		assert.Equal(db, commits, 2)
		assert.Equal(db, db.rows("a")[2].Entry.Rejection, string(overdrawn))
		assert.Equal(db, b.balance("a"), 0)
	})
}

func TestDecideCannotChangeTheState(t *testing.T) {
	runCase(t, "exported fields", func(db *database) {
		b := db.open(beforeDecide(func(a account, _ change) error {
			clear(a.Notes)
			return nil
		}))

		b.apply("a", change{Note: "first"}, change{Note: "second"})
		assert.EqualSlices(db, b.account("a").Notes, []string{"first", "second"})
	})

	runCase(t, "unexported fields", func(db *database) {
		type total struct{ Sum *big.Int }
		b := db.open(func(d *service.Definition) {
			d.StateType = reflect.TypeFor[total]()
			d.Decide = func(state, command any) ([]any, error) {
				if sum := state.(total).Sum; sum != nil {
					sum.SetInt64(99)
				}
				return []any{command}, nil
			}
			d.Evolve = func(state, _ any) any {
				if state.(total).Sum == nil {
					return total{big.NewInt(5)}
				}
				return state
			}
		})

		b.apply("a", change{}, change{})
		assert.Equal(db, db.log("a").State.State, `{"Sum":5}`)
	})
}

func TestDecideDoesNotGetAStateThatCannotBeCopied(t *testing.T) {
	// Only the codec can copy Sum, and it cannot decode a phase of 2.
	type total struct {
		Sum   *big.Int
		Phase phase
	}

	run(t, func(db *database) {
		db.writeDeposits(1, envelope.Head{State: "{}"}, 0)

		decisions := 0
		b := db.open(withVersion(1), func(d *service.Definition) {
			d.StateType = reflect.TypeFor[total]()
			d.Decide = func(_, _ any) ([]any, error) {
				decisions++
				return nil, nil
			}
			d.Evolve = func(_, _ any) any { return total{Sum: big.NewInt(5), Phase: 2} }
		})

		assert.ErrorIs(db, assert.Err(b.submit("a", "1", change{})), service.ErrInvalid)
		assert.Equal(db, decisions, 0)
	})
}

// holder is a state that can hold any value.
type holder struct{ Value any }

// holding makes the state a [holder] of values[event.Note]. Decide appends what it sees to seen.
func holding(values map[string]any, seen *[]any) option {
	return func(d *service.Definition) {
		d.StateType = reflect.TypeFor[holder]()
		d.Decide = func(state, command any) ([]any, error) {
			*seen = append(*seen, state.(holder).Value)
			return []any{command}, nil
		}
		d.Evolve = func(_, event any) any { return holder{values[event.(change).Note]} }
	}
}

func TestWithinABatchDecideSeesTheStateAsItWouldBeRead(t *testing.T) {
	run(t, func(db *database) {
		var seen []any
		b := db.open(holding(map[string]any{"int": 7, "text": "x"}, &seen))

		b.together(change{Note: "int"}, change{Note: "text"})
		assert.EqualSlices(db, seen, []any{nil, nil, 7.0})
		assert.Equal(db, db.log("a").State.State, `{"Value":"x"}`)
	})
}

func TestAStateThatCannotBeStoredFailsOnlyItsOwnCommand(t *testing.T) {
	for name, value := range map[string]any{"NaN": math.NaN(), "a function": func() {}, "too large": strings.Repeat("x", 100)} {
		runCase(t, name, func(db *database) {
			var seen []any
			limited := func(d *service.Definition) { d.MaxStateBytes = 50 }
			b := db.open(limited, holding(map[string]any{"bad": value, "good": "x"}, &seen))

			errs := b.together(change{Note: "good"}, change{Note: "bad"})
			assert.NoError(db, errs[0])
			assert.ErrorIs(db, errs[1], service.ErrInvalid)
			assert.Equal(db, db.log("a").State.State, `{"Value":"x"}`)
			assert.Equal(db, db.log("a").Len, 2)
		})
	}
}

func TestNoCommandIsDecidedOnAStateThatCannotBeStored(t *testing.T) {
	run(t, func(db *database) {
		var seen []any
		b := db.open(holding(map[string]any{"bad": make(chan int), "good": "x"}, &seen))

		errs := b.together(change{Note: "bad"}, change{Note: "good"})
		assert.ErrorIs(db, errs[0], backends.ErrInvalid)
		assert.NoError(db, errs[1])
		for _, value := range seen {
			assert.Equal(db, value, nil)
		}
	})
}

// phase is an enum that can be encoded only as 1 or 2, and decoded only as 1.
type phase int

func (p phase) MarshalText() ([]byte, error) {
	if p != 1 && p != 2 {
		return nil, errBroken
	}
	return fmt.Append(nil, int(p)), nil
}

func (p *phase) UnmarshalText(text []byte) error {
	if string(text) != "1" {
		return errBroken
	}
	*p = 1
	return nil
}

func TestOnlyTheZeroStateNeedNotSurviveItsCodec(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(func(d *service.Definition) {
			d.StateType = reflect.TypeFor[phase]()
			d.Decide = func(_, command any) ([]any, error) { return []any{command}, nil }
			d.Evolve = func(_, event any) any { return phase(event.(change).Add) }
		})

		b.apply("a", change{Add: 0})
		assert.Equal(db, db.log("a").State.State, envelope.ZeroState)

		assert.ErrorContains(db, assert.Err(b.submit("a", "undecodable", change{Add: 2})), "would not be read back")
		assert.ErrorIs(db, assert.Err(b.submit("a", "unencodable", change{Add: 3})), service.ErrInvalid)

		b.apply("a", change{Add: 1})
		assert.Equal(db, db.log("a").State.State, `"1"`)
	})
}

// fragile is a state whose encoding panics while it is 1.
type fragile struct{ Count int }

func (f fragile) MarshalJSON() ([]byte, error) {
	if f.Count == 1 {
		panic("fragile")
	}
	return fmt.Appendf(nil, `{"Count":%d}`, f.Count), nil
}

func (f *fragile) UnmarshalJSON(data []byte) error {
	return json.Unmarshal(data, (*struct{ Count int })(f))
}

func TestAStateWhoseEncodingPanicsFailsOnlyItsOwnCommand(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(func(d *service.Definition) {
			d.StateType = reflect.TypeFor[fragile]()
			d.Decide = func(_, command any) ([]any, error) { return []any{command}, nil }
			d.Evolve = func(_, event any) any { return fragile{event.(change).Add} }
		})

		errs := b.together(change{Add: 2}, change{Add: 1})
		assert.NoError(db, errs[0])
		assert.ErrorContains(db, errs[1], "fragile")
		assert.Equal(db, db.log("a").State.State, `{"Count":2}`)
	})
}

func TestAStateAboveItsLimitMayStayButNotGrow(t *testing.T) {
	limited := func(bytes int) option { return func(d *service.Definition) { d.MaxStateBytes = bytes } }

	run(t, func(db *database) {
		b := db.open(limited(len(`{"Balance":10}`)))
		b.apply("a", change{Add: 10})
		assert.ErrorIs(db, assert.Err(b.submit("a", "grow", change{Add: 90})), backends.ErrTooLarge)

		b = db.open(limited(1))
		b.apply("a", change{Add: 1})
		assert.ErrorIs(db, assert.Err(b.submit("a", "grow", change{Add: 90})), backends.ErrTooLarge)
		assert.Equal(db, b.balance("a"), 11)
	})
}

func TestAFullStateBlamesNoCommand(t *testing.T) {
	run(t, func(db *database) {
		var seen []any
		values := map[string]any{"fill": strings.Repeat("x", 30), "add 50": strings.Repeat("x", 80), "add 51": strings.Repeat("x", 81)}
		b := db.open(func(d *service.Definition) { d.MaxStateBytes = 50 }, holding(values, &seen))
		b.apply("a", change{Note: "fill"})

		for note, bad := range map[string]bool{"add 50": false, "add 51": true} {
			_, err := b.submit("a", note, change{Note: note})
			assert.ErrorIs(db, err, backends.ErrTooLarge)
			assert.Equal(db, failure.IsBadInput(err), bad)
		}
	})
}
