package kit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goferry/goferry/failure"
)

// The numbers of rows in a backlog. They exceed the usual limits of a request: 25, 100 and 128, and then 500, 1,000
// and 1,024.
const (
	shortBacklog = 130
	longBacklog  = 1100
)

const (
	// The first commit of a backlog has as many inputs as that of the script identities. Later ones are small, so that
	// they do not go far beyond a bound that the store checks before it adds a batch.
	firstBatch, laterBatch = 48, 16
	// spareInputs is how many inputs a backlog leaves unused, for checkOmitted.
	spareInputs = 4
	// commitTimeout ends a commit that waits until fewer rows are pending.
	commitTimeout = 10 * time.Second
)

// backlog is a key with many entries that are committed and not projected, as after an outage of the view.
//
// A correct store may have a small deduplication window, few distinct inputs, or a bound on the rows that wait. So a
// backlog has no session, which expects every ID to stay in the log and every commit to succeed. It grows as far as
// the store lets it, and remembers the rows that the step has made.
type backlog struct {
	store *Store
	key   any
	// rows are the entries that have needed a row in a record that was committed.
	rows []any
	// inputs is the number of inputs that were committed.
	inputs int
	// full says that the store has refused to take more.
	full bool
}

// newBacklog commits up to size inputs to a new key.
func newBacklog(ctx context.Context, store *Store, size int) *backlog {
	b := &backlog{store: store, key: store.NewKey()}
	size = b.distinctInputs(size+spareInputs) - spareInputs

	for batch := firstBatch; b.inputs < size && !b.full; batch = laterBatch {
		ns := numbers(b.inputs, min(b.inputs+batch, size))
		b.full = b.commit(ctx, ns) != nil
	}
	return b
}

// distinctInputs returns for how many numbers, up to most, the user's function makes inputs with distinct IDs.
func (b *backlog) distinctInputs(most int) (n int) {
	var outOfRange error
	defer failure.Recover(&outOfRange)

	seen := map[any]bool{}
	for ; n < most; n++ {
		id := b.store.ID(b.key, n)
		if seen[id] {
			break
		}
		seen[id] = true
	}
	return n
}

func numbers(from, to int) (ns []int) {
	for n := from; n < to; n++ {
		ns = append(ns, n)
	}
	return ns
}

// errRejected says that the step has accepted no input of a batch.
var errRejected = errors.New("the step rejects the inputs")

// commit commits inputs in one batch, and does not project them.
func (b *backlog) commit(ctx context.Context, ns []int) (err error) {
	defer failure.Recover(&err)
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()

	read, err := b.store.ReadFor(ctx, b.key, ns)
	if err != nil {
		return err
	}

	record, accepted := read, false
	var rows []any
	for _, n := range ns {
		next, changed := b.store.Step(record, b.key, n)
		if !changed {
			continue
		}
		record, accepted = next, true
		if b.hasRow(record, n) {
			rows = append(rows, b.store.ID(b.key, n))
		}
	}
	if !accepted {
		return errRejected
	}

	if _, err := b.store.Write(ctx, b.key, read, record); err != nil {
		return err
	}
	b.rows = append(b.rows, rows...)
	b.inputs += len(ns)
	b.store.longest.note(b.inputs)
	return nil
}

// hasRow reports whether record needs a row for the n-th input.
func (b *backlog) hasRow(record any, n int) bool {
	return slices.Contains(b.store.Want(record), b.store.ID(b.key, n))
}

// checkKept checks that the record which a sweeper reads has every row that is not in the view.
func (b *backlog) checkKept(ctx context.Context) *Violation {
	if b.store.Rows == nil {
		return nil // Want is the log then, which may be a window.
	}

	record, err := b.store.ReadFor(ctx, b.key, nil)
	if err != nil {
		return nil // Other parts of the test check that reads succeed.
	}
	if lost := b.store.notInView(ctx, b.key, without(b.rows, b.store.Want(record))); len(lost) > 0 {
		return broke(Outbox, "%d rows were committed and none was projected, and the record that Read returns lacks %s", len(b.rows), some(lost))
	}
	return nil
}

// spareRows applies each spare input to the stored record, and commits nothing. It returns the IDs of those that get a
// row, and of those that are accepted and get none.
func (b *backlog) spareRows(ctx context.Context) (withRow, rowless []any) {
	var rejected error
	defer failure.Recover(&rejected)

	ns := numbers(b.inputs, b.inputs+spareInputs)
	record, err := b.store.ReadFor(ctx, b.key, ns)
	if err != nil {
		return nil, nil
	}

	for _, n := range ns {
		next, changed := b.store.Step(record, b.key, n)
		switch {
		case !changed:
		case b.hasRow(next, n):
			withRow = append(withRow, b.store.ID(b.key, n))
		default:
			rowless = append(rowless, b.store.ID(b.key, n))
		}
	}
	return withRow, rowless
}

// checkOmitted finds a step that stops adding rows when many wait. An entry may need no row, so the proof is an input
// that got none before the projection, as one of rowless, and gets one after it.
func (b *backlog) checkOmitted(ctx context.Context, rowless []any) *Violation {
	if len(rowless) == 0 || b.full { // A store that is full would not have committed the input.
		return nil
	}

	withRow, _ := b.spareRows(ctx)
	if omitted := among(rowless, withRow); len(omitted) > 0 {
		return broke(Outbox, "the input %q gets a row when no others wait, but is accepted without one when %d do", omitted[0], len(b.rows))
	}
	return nil
}

// some names the first few of ids, for a message.
func some(ids []any) string {
	const most = 3
	if len(ids) <= most {
		return fmt.Sprintf("the rows %q", ids)
	}
	return fmt.Sprintf("the rows %q and %d more", ids[:most], len(ids)-most)
}
