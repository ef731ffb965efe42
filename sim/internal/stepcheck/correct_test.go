package stepcheck_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"net"
	"regexp"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/stepcheck"
)

// set writes its elements in any order.
type set struct{ has accounts }

func (s set) MarshalJSON() ([]byte, error) { return json.Marshal(slices.Collect(maps.Keys(s.has))) }

func (s *set) UnmarshalJSON(text []byte) error {
	var names []string
	err := json.Unmarshal(text, &names)
	for _, name := range names {
		s.has = with(s.has, deposit{Account: name})
	}
	return err
}

type chain struct {
	Cents    *int
	Previous *chain
}

// command is an input that JSON could not store.
type command interface{ id() string }

type timed struct {
	deposit
	at   time.Time
	done chan struct{}
}

// message fills a cache when it is marshalled, as protobuf's do.
type message struct {
	deposit
	sizeCache int32
}

func (*message) ProtoMessage() {}

func TestCorrectSteps(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("a pass takes all histories")
	}

	start := time.Now() // It has a monotonic reading.
	zone := time.FixedZone("NPT", 345*60)

	tests := map[string]subject{
		"the defaults":       booking(nil, outbox.Config{}),
		"a large window":     booking(nil, outbox.Config{Window: 100}),
		"a window of one":    booking(nil, outbox.Config{Window: 1}),
		"one row may wait":   booking(nil, outbox.Config{MaxRows: 1}),
		"few bytes may wait": booking(nil, outbox.Config{MaxBytes: 50}),
		"a row in the state's buffer": of(func(buffer []int, d deposit) ([]int, []int, error) {
			row := append(buffer, d.Cents)
			return row[:0], row, nil
		}),

		"an emptied slice with omitempty": of(func(s sparse, d deposit) (sparse, []int, error) {
			if d.Cents < 0 {
				return sparse{Queue: s.Queue[:0:0], Held: accounts{}}, s.Queue, nil
			}
			return sparse{Queue: append(slices.Clip(s.Queue), d.Cents)}, s.Queue, nil
		}),
		"a plain append": of(func(s []int, d deposit) ([]int, []int, error) { return append(s, d.Cents), s, nil }),
		"a time with a zone": of(func(last time.Time, d deposit) (time.Time, time.Time, error) {
			at := start.Add(time.Duration(d.Cents) * time.Hour).In(zone)
			if at.Before(last) {
				return last, last, fmt.Errorf("%v is before %v", at, last)
			}
			return at, last, nil
		}),
		"pointers, also in a rejection": of(func(s *chain, d deposit) (*chain, *chain, error) {
			if d.Cents < 0 {
				return nil, s, fmt.Errorf("%p: %w", s, errPoor)
			}
			return &chain{&d.Cents, s}, s, nil
		}),
		"big numbers": of(func(sum big.Int, d deposit) (big.Int, *big.Rat, error) {
			next := new(big.Int).Lsh(big.NewInt(int64(d.Cents)), 70)
			return *next.Add(next, &sum), big.NewRat(int64(d.Cents), 2), nil
		}),
		"marshalers": of(func(s set, d deposit) (set, net.IP, error) {
			return set{with(s.has, d)}, net.IP{10, 0, 0, byte(len(s.has))}, nil
		}),
		"a fold.Recent": of(func(s fold.Recent[string, int], d deposit) (fold.Recent[string, int], []string, error) {
			return s.Add(d.ID, d.Cents, 2), s.IDs(), nil
		}),
		"any and raw JSON": of(func(_ json.RawMessage, d deposit) (json.RawMessage, map[string]any, error) {
			return json.RawMessage(`{ "b": "<", "a": 1.0 }`), map[string]any{"cents": d.Cents, "input": d}, nil
		}),
		"derived fields": of(func(s lossy, d deposit) (lossy, int, error) {
			if s.hidden == 0 && d.Cents > 0 {
				s.hidden = 7
			}
			s.Kept += d.Cents
			s.Lost = 2 * s.Kept
			return s, s.Lost, nil
		}),
		"no state and no row": of(func(s struct{}, _ deposit) (struct{}, struct{}, error) { return s, s, nil }),
		"inputs that name their key": of(func(owner string, d deposit) (string, deposit, error) {
			if owner != "" && owner != d.Account {
				return owner, d, fmt.Errorf("this is the account of %s", owner)
			}
			return d.Account, d, nil
		}),
		"an invariant that changes its arguments": holding(
			func(all accounts, rows []accounts) error {
				clear(all)
				clear(rows[0])
				return nil
			},
			func(all accounts, d deposit) (accounts, accounts, error) { return with(all, d), with(all, d), nil },
		),
		"an interface as the input": stepcheck.Subject[time.Time, command, time.Time]{
			Inputs: rapid.Map(deposits(), func(d deposit) command { return timed{d, time.Now(), make(chan struct{})} }),
			Write: outbox.New(command.id, func(last time.Time, c command) (time.Time, time.Time, error) {
				return c.(timed).at, last, nil
			}, outbox.Config{}),
		},
		"a protobuf input is hashed": stepcheck.Subject[int, *message, int]{
			Inputs: rapid.Map(deposits(), func(d deposit) *message { return &message{deposit: d} }),
			Write: outbox.New((*message).id, func(balance int, m *message) (int, int, error) {
				m.sizeCache = 7
				return book(balance, m.deposit)
			}, outbox.Config{}),
		},
		"any text as the ID": stepcheck.Subject[int, deposit, int]{Write: outbox.New(deposit.id, book, outbox.Config{}), Inputs: rapid.Make[deposit]()},
	}
	for name, s := range tests {
		t.Run(name, func(t *testing.T) { s.Check(t, t) })
	}
	for _, name := range []string{"an emptied slice with omitempty", "derived fields", "a protobuf input is hashed"} {
		t.Run(name+" in long histories", func(t *testing.T) { tests[name].CheckLong(t, t) })
	}
}

func TestHistoriesHaveEverything(t *testing.T) {
	t.Parallel()
	s := booking(nil, outbox.Config{})
	serial := 0
	s.Inputs = rapid.Map(deposits(), func(d deposit) deposit {
		serial++
		d.ID = fmt.Sprint(serial)
		return d
	})

	said, failed := record(t, s)
	want := regexp.MustCompile(`\d{2,} stored inputs, at most [1-9]\d* in one; \d{2,} rejections; \d{2,} duplicates; \d{2,} faults`)
	if failed || !want.MatchString(said) {
		t.Errorf("got %s, want a pass with %v", said, want)
	}
}
