package stepcheck_test

import (
	"encoding/json"
	"errors"
	"maps"
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/stepcheck"
)

type accounts = map[string]int

func rejectsAfterChange(all accounts, d deposit) (accounts, int, error) {
	if all[d.Account]+d.Cents >= 0 {
		return with(all, d), d.Cents, nil
	}
	if all != nil {
		all[d.Account] += d.Cents
	}
	return all, 0, errPoor
}

func with(all accounts, d deposit) accounts {
	next := accounts{}
	maps.Copy(next, all)
	next[d.Account] += d.Cents
	return next
}

type lossy struct {
	Kept   int
	Lost   int `json:"-"`
	hidden int `json:"-"`
}

// outdated has gained a field that its methods do not know.
type outdated struct{ Old, New int }

func (o outdated) MarshalJSON() ([]byte, error)     { return json.Marshal(o.Old) }
func (o *outdated) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &o.Old) }

type sparse struct {
	Open  bool
	Held  accounts `json:",omitempty"`
	Queue []int    `json:",omitempty"`
}

func withID(id func(deposit) string) subject {
	return stepcheck.Subject[int, deposit, int]{Write: outbox.New(id, book, outbox.Config{}), Inputs: deposits()}
}

func expiring(deadline time.Time) subject {
	return of(func(balance int, d deposit) (int, int, error) {
		if time.Now().After(deadline) {
			return 0, 0, errors.New("expired")
		}
		return book(balance, d)
	})
}

// scratch hides the type of its buffer, so the outbox does not copy a row that refers to it.
type scratch struct {
	buffer any `json:"-"`
}

func reusesBuffer(s scratch, d deposit) (scratch, []int, error) {
	buffer, _ := s.buffer.([]int)
	row := append(buffer, d.Cents)
	return scratch{row[:0]}, row, nil
}

func TestMistakes(t *testing.T) {
	t.Parallel()
	const (
		inPlace = `"a step changes nothing in place" broken.*`
		outside = `"a step depends on its state and input alone" broken.*`
		clock   = outside + "put the time into the input"
		lost    = `"JSON preserves the state and the rows" broken.*`
		place   = `at \S+mistakes_test.go:\d+\.`
	)
	serial := 0
	defaults := accounts{"ann": 0, "bob": 0}

	tests := []struct {
		name, want string
		subject    subject
	}{
		{"changes a map and then rejects", inPlace + "insufficient funds.*changed the given state", of(rejectsAfterChange)},
		{"adds to a big.Int in place", inPlace, of(func(sum *big.Int, d deposit) (*big.Int, int, error) {
			if sum == nil {
				sum = new(big.Int)
			}
			return sum.Add(sum, big.NewInt(int64(d.Cents))), 0, nil
		})},
		{"overwrites an earlier row", inPlace + "changed the earlier rows", of(reusesBuffer)},
		{"changes a shared default", "variable outside the step|shared default", of(func(all accounts, d deposit) (accounts, int, error) {
			all = maps.Clone(all)
			if all == nil {
				all = defaults
			}
			all[d.Account] = d.Cents
			return all, 0, nil
		})},
		{"changes its input", inPlace + "changed that input", stepcheck.Subject[int, *deposit, int]{
			Inputs: rapid.Ptr(deposits(), false),
			Write: outbox.New((*deposit).id, func(balance int, d *deposit) (int, int, error) {
				d.Cents--
				return book(balance, *d)
			}, outbox.Config{}),
		}},

		{"a field of the state is not stored", lost + `read back, state.Lost was 1, and is now 0\. .*next.Lost was 2, and is now 1`, of(func(s lossy, _ deposit) (lossy, int, error) {
			s.Lost++
			return s, 0, nil
		})},
		{"an unexported field decides", lost, of(func(s lossy, _ deposit) (lossy, int, error) {
			if s.hidden > 0 {
				return s, 0, errors.New("closed")
			}
			return lossy{hidden: 1}, 0, nil
		})},
		{"only the invariant misses a field", lost + "breaks the invariant", holding(
			func(s lossy, rows []int) error { return addsUp(s.Lost, rows[len(rows)-1:]) },
			func(_ lossy, d deposit) (lossy, int, error) { return lossy{Lost: d.Cents}, d.Cents, nil },
		)},
		{"a field of the row is not stored", lost + "the rows", of(func(int, deposit) (int, lossy, error) { return 0, lossy{Lost: 1}, nil })},
		{"a marshaler omits a field", lost, of(func(s outdated, _ deposit) (outdated, int, error) { return outdated{New: s.New + 1}, 0, nil })},
		{"an int in an any", lost + `float64\(1\)`, of(func(s any, _ deposit) (any, int, error) {
			count, _ := s.(int)
			return count + 1, 0, nil
		})},
		{"an empty map comes back as nil", lost + "nil map", of(func(s sparse, d deposit) (sparse, int, error) {
			if !s.Open {
				return sparse{Open: true, Held: accounts{}}, 0, nil
			}
			s.Held = maps.Clone(s.Held)
			s.Held[d.Account]++
			return s, 0, nil
		})},
		{"the name of a zone decides", lost + `\(NPT\), and is now \S+ \((a fixed offset|Local)\)`, of(func(at time.Time, _ deposit) (time.Time, time.Time, error) {
			return time.Unix(0, 0).In(time.FixedZone("NPT", 345*60)), time.Unix(int64(len(at.Location().String())), 0), nil
		})},
		{"divides a float by zero", "can be stored.*Inf", of(func(_ float64, d deposit) (float64, int, error) { return 1 / float64(d.Cents), 0, nil })},
		{"cuts a character in two", "can be stored.*UTF-8", of(func(int, deposit) (int, string, error) { return 0, "é"[:1], nil })},

		{"reads the year", clock, of(func(int, deposit) (int, int, error) { return time.Now().Year(), 0, nil })},
		{"a deadline in the future", clock, expiring(time.Now().AddDate(1, 0, 0))},
		{"a deadline in the past", clock, expiring(time.Now().AddDate(-1, 0, 0))},
		{"counts in a variable", outside, of(func(int, deposit) (int, int, error) {
			serial++
			return 0, serial, nil
		})},
		{"tosses a coin", outside, of(func(int, deposit) (int, int, error) { return 0, rand.IntN(2), nil })},
		{"ranges over a map", outside, of(func(all accounts, d deposit) (accounts, []string, error) {
			all = with(all, d)
			return all, slices.Collect(maps.Keys(all)), nil
		})},
		{"the ID has the date", "always has the same ID", withID(func(d deposit) string { return d.ID + time.Now().Format(time.DateOnly) })},

		{"the step panics", "nothing panics.*divide by zero.*" + place, of(func(_ int, d deposit) (int, int, error) { return 1 / d.Cents, 0, nil })},
		{"the ID panics", "nothing panics.*" + place + `.*ID:"[a-z]"`, withID(func(d deposit) string { return d.ID[:2] })},
		{"the invariant panics", "the invariant holds.*" + place, holding(func(int, []int) error { panic("oops") }, book)},

		{"a late fee has no row", `the invariant holds" broken: "-1 cents have no row"`, holding(addsUp, func(sum int, _ deposit) (int, int, error) {
			return min(sum+1, 5), 1, nil
		})},
		{"a nil pointer as the error", `not a nil value.*a nil \*json.SyntaxError`, of(func(int, deposit) (int, int, error) {
			var invalid *json.SyntaxError
			return 0, 0, invalid
		})},
		{"accepts nothing", "nothing was tested.*insufficient funds", of(func(int, deposit) (int, int, error) { return 0, 0, errPoor })},
		{"no row fits", "nothing was tested.*MaxBytes", booking(nil, outbox.Config{MaxBytes: 1})},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { mustFail(t, test.subject, test.want) })
	}
}
