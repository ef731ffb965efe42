package apitest_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim"
)

// amendment sets the price of a dish, removes a dish, or is a note, which no view shows.
type amendment struct {
	ID    string
	Kind  string
	Dish  string
	Price int
}

// menu is a record whose inputs also replace and remove.
type menu struct {
	Dirty      bool
	Revision   int `json:"-"`
	Amendments []amendment
	Prices     map[string]int
	Card       card
}

// card is the whole view of a menu. It is stored with the record, so that one write replaces it and clears the marker.
type card struct {
	Covers int // How many of the first amendments it includes.
	Prices map[string]int
}

// menuRow is the row of an amendment. Its put also updates the row of its dish.
type menuRow struct {
	amendment
	Number int
}

func (m menu) pending() bool { return m.Dirty }

func (m menu) ids() (ids []string) {
	for _, a := range m.Amendments {
		ids = append(ids, a.ID)
	}
	return ids
}

// menuMistake is one of the mistakes that [menus] can make. None of them shows in the IDs if all inputs set a price.
type menuMistake int

const (
	noMistake menuMistake = iota
	removalSetsNoMarker
	noteClearsMarker
	removalKeepsDish
	stepPanicsAtNote
	writeFailsForNote
	readForFailsForID
	cardIsMerged
	cardGetsLastAmendment
	emptyCardFails
	emptyCardPanics
	emptyCardIsSkipped
	emptyMenuIsNotListed
	emptyMenuStaysListed
	rowsPanicAtRemoval
	rowsShareFirstPrice
	dishIsOverwritten
)

// menus has the functions of two pipelines on a [bucket]: one for cards, and one for rows.
type menus struct{ mistake menuMistake }

func (p menus) amend(m menu, a amendment) (menu, bool, bool) {
	if slices.Contains(m.ids(), a.ID) {
		return m, true, false
	}
	if _, exists := m.Prices[a.Dish]; a.Kind == "remove" && !exists {
		return m, false, false
	}

	m.Amendments = append(slices.Clip(m.Amendments), a)
	if a.Kind != "remove" || p.mistake != removalKeepsDish {
		m.Prices = amended(m.Prices, a)
	}

	switch {
	case a.Kind == "note" && p.mistake == stepPanicsAtNote:
		panic("unknown kind")
	case a.Kind == "note" && p.mistake == noteClearsMarker:
		m.Dirty = false
	case a.Kind == "note":
	case a.Kind == "remove" && p.mistake == removalSetsNoMarker:
	default:
		m.Dirty = true
	}
	return m, true, true
}

// amended returns a copy of prices after the amendments.
func amended(prices map[string]int, amendments ...amendment) map[string]int {
	next := map[string]int{}
	maps.Copy(next, prices)

	for _, a := range amendments {
		switch a.Kind {
		case "set":
			next[a.Dish] = a.Price
		case "remove":
			delete(next, a.Dish)
		}
	}
	return next
}

// loadJSON decodes an item into value, and returns its revision. That is 0 if the item is absent.
func loadJSON(b *bucket, ctx context.Context, folder, name string, value any) (revision int, err error) {
	found, err := b.Get(ctx, folder, name)
	if errors.Is(err, errNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return found.revision, json.Unmarshal([]byte(found.value), value)
}

func storeJSON(b *bucket, ctx context.Context, folder, name string, value any, revision int) error {
	encoded, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return b.Update(ctx, folder, name, string(encoded), revision)
}

func readMenu(b *bucket, ctx context.Context, key string) (menu, error) {
	var m menu
	revision, err := loadJSON(b, ctx, "records", key, &m)
	m.Revision = revision
	return m, err
}

func readMenuUnlessEmptyID(b *bucket, ctx context.Context, key string, ids []string) (menu, error) {
	if slices.Contains(ids, "") {
		return menu{}, errors.New("an ID is empty")
	}
	return readMenu(b, ctx, key)
}

func (p menus) write(b *bucket, ctx context.Context, key string, read, next menu) (menu, error) {
	if p.mistake == writeFailsForNote && next.Amendments[len(next.Amendments)-1].Kind == "note" {
		return menu{}, errors.New("no such column: note")
	}

	next.Revision = read.Revision + 1
	return next, storeJSON(b, ctx, "records", key, next, read.Revision)
}

func (p menus) clear(b *bucket, ctx context.Context, key string, m menu) error {
	m.Dirty = false
	return storeJSON(b, ctx, "records", key, m, m.Revision)
}

func (p menus) project(b *bucket, ctx context.Context, key string, m menu) error {
	prices := amended(m.Prices)

	switch isEmpty := len(prices) == 0; {
	case p.mistake == cardIsMerged:
		prices = amended(m.Card.Prices)
		maps.Copy(prices, m.Prices)
	case p.mistake == cardGetsLastAmendment:
		prices = amended(m.Card.Prices, m.Amendments[len(m.Amendments)-1])
	case p.mistake == emptyCardFails && isEmpty:
		return errors.New("syntax error after VALUES")
	case p.mistake == emptyCardPanics && isEmpty:
		_ = slices.Min(slices.Collect(maps.Values(prices)))
	case p.mistake == emptyCardIsSkipped && isEmpty:
		return nil
	}

	m.Card = card{Covers: len(m.Amendments), Prices: prices}
	return p.clear(b, ctx, key, m)
}

func (p menus) pendingKeys(b *bucket, ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		keys, err := b.Names(ctx, "records")
		if err != nil {
			yield("", err)
			return
		}
		for _, key := range keys {
			m, err := readMenu(b, ctx, key)
			if (err != nil || p.isListed(m)) && !yield(key, err) {
				return
			}
		}
	}
}

func (p menus) isListed(m menu) bool {
	switch isEmpty := len(m.Prices) == 0; {
	case p.mistake == emptyMenuIsNotListed && isEmpty:
		return false
	case p.mistake == emptyMenuStaysListed && isEmpty:
		return true
	}
	return m.Dirty
}

func (p menus) rows(m menu) iter.Seq2[string, menuRow] {
	return func(yield func(string, menuRow) bool) {
		for n, a := range m.Amendments {
			if a.Kind == "remove" && p.mistake == rowsPanicAtRemoval {
				panic("unknown kind")
			}
			if a.Kind != "note" && !yield(a.ID, menuRow{a, n + 1}) {
				return
			}
		}
	}
}

func (p menus) missing(b *bucket, ctx context.Context, key string, m menu) (ids []string, err error) {
	present, err := readRows(b, ctx, key)
	for id := range p.rows(m) {
		if !slices.Contains(present, id) {
			ids = append(ids, id)
		}
	}
	return ids, err
}

func (p menus) put(b *bucket, ctx context.Context, key string, rows []menuRow) []error {
	errs := make([]error, len(rows))
	for i, row := range rows {
		if p.mistake == rowsShareFirstPrice {
			row.Price = rows[0].Price
		}

		errs[i] = p.putDish(b, ctx, key, row) // It comes first, because missing looks only for the other row.
		if errs[i] == nil {
			errs[i] = putRows(b, ctx, key, []string{row.ID})[0]
		}
	}
	return errs
}

// putDish stores row as that of its dish, unless a later one is there. A removal stays as a tombstone.
func (p menus) putDish(b *bucket, ctx context.Context, key string, row menuRow) error {
	for {
		var stored menuRow
		revision, err := loadJSON(b, ctx, "dishes/"+key, row.Dish, &stored)
		if err != nil || stored.Number >= row.Number && p.mistake != dishIsOverwritten {
			return err
		}

		if err := storeJSON(b, ctx, "dishes/"+key, row.Dish, row, revision); !errors.Is(err, backends.ErrConflict) {
			return err
		}
	}
}

type menuKit = sim.Kit[*bucket, *backends.Error, string, amendment, string, menu, bool]

func (p menus) commit() fold.FoldWrite[*bucket, *backends.Error, string, amendment, string, menu, bool] {
	commit := fold.New[*backends.Error](func(a amendment) string { return a.ID }, readMenu, p.amend, p.write, schedule.Recurs(5))
	if p.mistake == readForFailsForID {
		return commit.For(readMenuUnlessEmptyID)
	}
	return commit
}

func (p menus) cardKit() *menuKit {
	kit := filledMenuKit(sim.ForProjected(projected.WholeRecord(p.commit(), menu.pending, p.project)))
	kit.PendingKeys = p.pendingKeys
	kit.View = func(b *bucket, ctx context.Context, key string) ([]string, error) {
		m, err := readMenu(b, ctx, key)
		return m.ids()[:m.Card.Covers], err
	}
	kit.Invariant = func(b *bucket, ctx context.Context, key string, record menu) error {
		stored, err := readMenu(b, ctx, key)
		return errors.Join(err, comparePrices("the card", stored.Card.Prices, record))
	}
	return kit
}

func (p menus) rowKit() *menuKit {
	kit := filledMenuKit(sim.ForRows(p.commit(), menu.pending, p.rows, p.missing, p.put, p.clear))
	kit.View, kit.PendingKeys = readRows, p.pendingKeys
	kit.Invariant = func(b *bucket, ctx context.Context, key string, record menu) error {
		prices := map[string]int{}
		for _, dish := range dishes {
			var row menuRow
			if _, err := loadJSON(b, ctx, "dishes/"+key, dish, &row); err != nil {
				return err
			}
			prices = amended(prices, row.amendment)
		}
		return comparePrices("the table of dishes", prices, record)
	}
	return kit
}

func (p menus) foldKit() *menuKit {
	kit := filledMenuKit(sim.ForFold(p.commit()))
	kit.Invariant = func(_ *bucket, _ context.Context, _ string, record menu) error {
		return comparePrices("the record", record.Prices, record)
	}
	return kit
}

func comparePrices(where string, got map[string]int, record menu) error {
	if want := amended(nil, record.Amendments...); !maps.Equal(got, want) {
		return fmt.Errorf("%s has %v, want %v", where, got, want)
	}
	return nil
}

var dishes = []string{"soup", "tart"}

func filledMenuKit(kit *menuKit) *menuKit {
	kit.Open = func(*testing.T) *bucket { return newBucket() }
	kit.Failure = func() *backends.Error { return &backends.Error{Class: backends.ErrUnknown} }
	kit.Key = func(n int) string { return fmt.Sprint("menu", n) }
	kit.Input = func(_ string, n int) amendment {
		return amendment{ID: strconv.Itoa(n), Kind: "set", Dish: dishes[n%len(dishes)], Price: n}
	}
	kit.Log = menu.ids
	kit.InputFor = func(string, menu) *rapid.Generator[amendment] { return rapid.Custom(drawAmendment) }
	kit.VirtualTime, kit.Histories = true, 20
	return kit
}

func drawAmendment(t *rapid.T) amendment {
	return amendment{
		ID:    rapid.StringMatching("[a-z]{0,3}").Draw(t, "id"),
		Kind:  rapid.SampledFrom([]string{"set", "remove", "note"}).Draw(t, "kind"),
		Dish:  rapid.SampledFrom(dishes).Draw(t, "dish"),
		Price: rapid.IntRange(1, 9).Draw(t, "price"),
	}
}
