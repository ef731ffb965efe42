package stepcheck_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
)

type quirk string

const (
	none          quirk = "none"
	neverFinds    quirk = "has no Find"
	findsOne      quirk = "finds one ID at a time"
	needsID       quirk = "rejects the empty ID"
	findsTooMuch  quirk = "finds a row for any ID"
	findsFirst    quirk = "finds only the first ID"
	ignoresToken  quirk = "ignores the token"
	altersState   quirk = "alters the state"
	altersRows    quirk = "alters rows"
	dropsRows     quirk = "drops rows"
	refusesRows   quirk = "refuses rows"
	neverSettles  quirk = "never clears the flag"
	panicsInSwap  quirk = "panics in Swap"
	isUnreachable quirk = "is unreachable"
)

// ownTable is a user's table, which gets the five requests.
type ownTable struct {
	outbox.Table[int]
	quirk quirk
}

func tableThat(q quirk) ownTable { return ownTable{outbox.InMemory[int](), q} }

func (o ownTable) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	switch {
	case o.quirk == ignoresToken && pending:
		_, token, _ = o.Get(ctx, key)
	case o.quirk == altersState:
		body = bytes.Replace(body, []byte(`"state":`), []byte(`"state":1`), 1)
	case o.quirk == neverSettles && !pending:
		return "", backends.ErrConflict
	case o.quirk == panicsInSwap:
		panic("oops")
	case o.quirk == isUnreachable:
		return "", errors.New("no route")
	}
	return o.Table.Swap(ctx, key, token, body, pending)
}

func (o ownTable) Insert(ctx context.Context, key string, entries []outbox.Entry[int]) []error {
	switch o.quirk {
	case altersRows:
		entries[0].Row++
	case dropsRows:
		return make([]error, len(entries))
	case refusesRows:
		return slices.Repeat([]error{backends.ErrInvalid}, len(entries))
	}
	return o.Table.Insert(ctx, key, entries)
}

func (o ownTable) Find(ctx context.Context, key string, ids []string) (map[string]int, error) {
	switch {
	case o.quirk == neverFinds, o.quirk == findsOne && len(ids) > 1:
		return nil, errors.ErrUnsupported
	case o.quirk == needsID && slices.Contains(ids, ""):
		return nil, backends.ErrInvalid
	case o.quirk == findsTooMuch:
		return map[string]int{ids[0]: 0}, nil
	case o.quirk == findsFirst:
		ids = ids[:1]
	}
	return o.Table.Find(ctx, key, ids)
}

func TestCorrectTables(t *testing.T) {
	t.Parallel()
	tests := map[quirk]outbox.Config{
		none:       {MaxRows: 2},
		neverFinds: {Window: 2},
		findsOne:   {MaxRequest: 1},
		needsID:    {},
	}
	for q, config := range tests {
		s := booking(tableThat(q), config)
		s.Inputs = rapid.Map(deposits(), func(d deposit) deposit {
			d.ID = d.ID[1:] // Some are empty.
			return d
		})
		t.Run(string(q), func(t *testing.T) { s.Check(t, t) })
	}
}

func TestBrokenTables(t *testing.T) {
	t.Parallel()
	tests := map[quirk]string{
		findsTooMuch:  "equal the model.*(in the model|never committed|has no row|has the row)",
		findsFirst:    "equal the model.*(in the model|the stored state is)",
		ignoresToken:  "has overwritten another",
		altersState:   "the stored state is 1",
		altersRows:    "equal the model.*(the table has the row|as a duplicate, and in the model)",
		dropsRows:     "equal the model.*(the table has no row|in the model|the stored state is)",
		refusesRows:   `serves every request.*the row of i\d`,
		neverSettles:  "still waiting",
		panicsInSwap:  "serves every request.*oops",
		isUnreachable: "serves every request.*no route",
	}
	for q, want := range tests {
		t.Run(string(q), func(t *testing.T) { mustFail(t, booking(tableThat(q), outbox.Config{}), want+".*sim.ForOutbox") })
	}
}

func TestTableOfAnEarlierRun(t *testing.T) {
	t.Parallel()
	s := booking(tableThat(none), outbox.Config{})
	s.Check(t, t)
	s.Check(t, t)

	s.Key = func(int) string { return "same" }
	mustFail(t, s, `already has a record for "same"`)
}
