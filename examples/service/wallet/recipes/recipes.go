// Package recipes has the code of docs/service/recipes.md, docs/service/deploying.md, docs/service/retention.md and docs/service/README.md.
// Copy the functions that you need, but not the tests, which use goferry's internal packages.
package recipes

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"strings"
	"time"

	"github.com/goferry/goferry"
)

// Paid is an event whose field was called Amount when it was first stored.
type Paid struct {
	Cents int64 `json:"Amount"`
}

// RepairedPaid reads events that were stored with either name.
type RepairedPaid struct {
	Cents int64 `json:"Amount"`
}

// UnmarshalJSON accepts both names.
func (p *RepairedPaid) UnmarshalJSON(data []byte) error {
	var stored struct{ Amount, Cents int64 }
	err := json.Unmarshal(data, &stored)
	p.Cents = stored.Amount + stored.Cents // An event has only one of them.

	return err
}

// StateAt returns the state of key before its first entry that is later than at.
//
// It fails with ErrTrimmed if the entries have been trimmed. A key that retention has removed is like an unused one, and
// has the zero state at any time.
//
// An entry's Time comes from the clock of the process that decided the command, so it is only as exact as your clocks.
// For an imported history, compare the time in the events instead.
func StateAt[S, C, E any](ctx context.Context, s *goferry.Service[S, C, E], evolve func(S, E) S, key string, at time.Time) (S, error) {
	var state, zero S

	for next := int64(0); ; {
		page, err := s.History(ctx, key, next, 1000)
		if err != nil || len(page) == 0 {
			return state, err
		}

		for _, entry := range page {
			later := entry.Time.After(at)

			switch {
			case entry.Deleted && !later:
				state = zero
			case entry.Offset != next:
				return zero, goferry.ErrTrimmed
			case later:
				return state, nil
			}

			for _, event := range entry.Events {
				state = evolve(state, event)
			}

			next = entry.Offset + 1
		}
	}
}

// TenantKey returns the key of a tenant's object. TenantKey(tenant, "") is the prefix of all its keys, for ListKeys.
// The escape keeps a tenant named acme/eu out of acme.
func TenantKey(tenant, name string) string {
	return url.PathEscape(tenant) + "/" + name
}

// ErrName rejects text that a read model could not store.
const ErrName = goferry.Rejection("the name contains a NUL")

// decideName rejects a NUL. It does not see Request.Metadata, so check that before you submit.
func decideName(_ string, name string) ([]string, error) {
	if strings.Contains(name, "\x00") {
		return nil, ErrName
	}

	return []string{name}, nil
}

// storable returns text that PostgreSQL accepts. Use it in a view whose events are already stored with a NUL.
// The view then catches up by itself.
func storable(text string) string {
	return strings.ReplaceAll(text, "\x00", "\uFFFD")
}

// Buy is a command with a price that the handler has looked up.
type Buy struct {
	Seat  string
	Cents int64
}

// Sales sells seats.
type Sales = goferry.Service[int, Buy, Buy]

// buy submits a purchase. If the price has changed since an earlier attempt with this id, it returns the result of that
// attempt, provided that it was for the same seat.
func buy(ctx context.Context, sales *Sales, show, id, seat string, price int64) (goferry.Entry[Buy], error) {
	result, err := sales.Submit(ctx, show, id, Buy{Seat: seat, Cents: price})
	if !errors.Is(err, goferry.ErrMismatch) {
		return result.Entry, err
	}

	entry, _, err := sales.Lookup(ctx, show, id)
	first, isBuy := entry.Command.(Buy)

	switch {
	case err != nil:
		return goferry.Entry[Buy]{}, err
	case !isBuy || first.Seat != seat: // The ID belongs to another request.
		return goferry.Entry[Buy]{}, goferry.ErrMismatch
	case entry.Rejection != "":
		return entry, entry.Rejection
	}

	return entry, nil
}
