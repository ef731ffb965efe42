package copying

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/schedule"
)

// ErrInUse says that the target has writes that no copy has made.
var ErrInUse = errors.New("the target has writes that no copy has made")

// Guarded is a [Copy] that refuses to undo the writes of others in its target.
//
// Comparing the two sides cannot tell which is newer. A record need not have a history, and a key that only the target
// has was either created there or deleted in the source. So each copy leaves a receipt in the target, with a digest of
// the kind as the copy has left it. The next copy goes ahead only if the kind still has that digest. Without a receipt,
// the kind must be empty.
//
// A copy that was interrupted has left no digest. The next one then refuses only a key whose entries or rows continue
// those of the source. A receipt for each key would cover that case too, but would double the writes of every copy.
type Guarded struct {
	*Copy
	// Receipts is a kind of the target. It has one record for each copied kind, whose key is Kind.
	Receipts durable.Engine
	Kind     string
	// Force overwrites a target that is in use.
	Force bool

	_ struct{}
}

// receipt is the stored format: see docs/dev/formats.md.
type receipt struct {
	Digest     string `json:"digest,omitempty"` // empty if the kind has no keys
	Unfinished bool   `json:"unfinished,omitempty"`
}

// Check is [Copy.Check], but first fails with [ErrInUse] if the target is in use.
func (g *Guarded) Check(ctx context.Context) error {
	if !g.Force {
		if err := g.checkUnused(ctx); err != nil {
			return err
		}
	}
	return g.Copy.Check(ctx)
}

// Run is [Copy.Run], and leaves a receipt.
func (g *Guarded) Run(ctx context.Context) error {
	if err := g.storeReceipt(ctx, receipt{Unfinished: true}); err != nil {
		return err
	}
	if err := g.Copy.Run(ctx); err != nil {
		return err
	}

	digest, err := g.digest(ctx)
	if err != nil {
		return err
	}
	return g.storeReceipt(ctx, receipt{Digest: digest})
}

func (g *Guarded) checkUnused(ctx context.Context) error {
	last, err := g.readReceipt(ctx)
	if err != nil {
		return err
	}
	if last.Unfinished {
		return g.checkNotContinued(ctx)
	}

	digest, err := g.digest(ctx)
	if err == nil && digest != last.Digest {
		return ErrInUse
	}
	return err
}

// checkNotContinued fails if the target has continued the history of one of the source's keys.
func (g *Guarded) checkNotContinued(ctx context.Context) error {
	return eachOfTarget(ctx, g.sorts(), func(ctx context.Context, s sort, key string) error {
		continued, err := schedule.Retry(ctx, patience, func(ctx context.Context) (bool, error) { return s.continued(ctx, key) })
		if err == nil && continued {
			return ErrInUse
		}
		return err
	})
}

// digest returns a hash of the versions of all keys in the target, or "" if there are none. The hashes of the keys are
// combined by XOR, because they are read in no order.
func (g *Guarded) digest(ctx context.Context) (string, error) {
	// The digest covers the target's logs even if this copy leaves them alone, because the next copy may not.
	everything := Copy{From: g.From, To: g.To, Delete: true}

	var mu sync.Mutex
	var sum [sha256.Size]byte
	err := eachOfTarget(ctx, everything.sorts(), func(ctx context.Context, s sort, key string) error {
		version, err := schedule.Retry(ctx, patience, func(ctx context.Context) (string, error) { return s.version(ctx, key) })
		hash := sha256.Sum256(fmt.Appendf(nil, "%q %s", key, version))

		mu.Lock()
		defer mu.Unlock()
		subtle.XORBytes(sum[:], sum[:], hash[:])
		return err
	})

	if err != nil || sum == [sha256.Size]byte{} {
		return "", err
	}
	return hex.EncodeToString(sum[:]), nil
}

// readReceipt returns the receipt of the last copy. If there is none, it returns that of an empty kind.
func (g *Guarded) readReceipt(ctx context.Context) (last receipt, err error) {
	held, err := schedule.Retry(ctx, patience, func(ctx context.Context) (durable.StoredRecord, error) {
		return g.Receipts.Read(ctx, g.Kind)
	})
	if err != nil || held.Fence == 0 {
		return receipt{}, err
	}

	if err := json.Unmarshal(held.Body, &last); err != nil {
		return receipt{}, fmt.Errorf("the receipt of the last copy is damaged: %w", err)
	}
	return last, nil
}

func (g *Guarded) storeReceipt(ctx context.Context, r receipt) error {
	body, err := json.Marshal(r)
	if err != nil {
		return err
	}

	_, err = schedule.Retry(ctx, patience, func(ctx context.Context) (durable.StoredRecord, error) {
		held, err := g.Receipts.Read(ctx, g.Kind)
		if err != nil {
			return held, err
		}
		return g.Receipts.Commit(ctx, g.Kind, held.Fence, durable.StoredRecord{Body: body})
	})
	return err
}

// recordVersion returns a text that changes with every write to the target's record. It covers the rows too, because an
// expiry leaves the record alone, and a copy would bring them back.
func (c *Copy) recordVersion(ctx context.Context, key string) (string, error) {
	held, err := c.To.Read(ctx, key)
	if err != nil {
		return "", err
	}
	rows, err := c.To.Rows(ctx, key)

	hash := sha256.New()
	hash.Write(held.Body)
	for _, row := range rows {
		fmt.Fprintf(hash, "%q", row.ID)
	}
	return fmt.Sprintf("record %d %x", held.Fence, hash.Sum(nil)), err
}

// version returns a text that changes with every write to the target's log. It has the checkpoints too, because a
// view would apply its entries twice if a copy moved them back.
func (c *logs) version(ctx context.Context, key string) (string, error) {
	held, err := c.to.ReadLog(ctx, key, nil)

	var marks []string
	for _, mark := range held.Marks {
		marks = append(marks, fmt.Sprintf("%q %d %d", mark.View, mark.Shown, mark.Left))
	}
	slices.Sort(marks)

	return fmt.Sprintf("log %d %d %d %s", held.Fence, held.First, held.Len, marks), err
}

// hasLaterRows reports whether the target has the source's last row, and after it one that the source lacks.
func (c *Copy) hasLaterRows(ctx context.Context, key string) (bool, error) {
	have, err := c.To.Rows(ctx, key)
	if err != nil || len(have) == 0 {
		return false, err
	}
	want, err := c.From.Rows(ctx, key)
	if err != nil || len(want) == 0 {
		return false, err
	}

	endsIn := func(rows, others []durable.StoredRow) bool {
		return slices.ContainsFunc(others, func(row durable.StoredRow) bool { return sameRow(row, rows[len(rows)-1]) })
	}
	return endsIn(want, have) && !endsIn(have, want), nil
}

// hasLaterEntries reports whether the target has the source's last entry, and more after it.
func (c *logs) hasLaterEntries(ctx context.Context, key string) (bool, error) {
	want, err := c.from.ReadLog(ctx, key, nil)
	if err != nil || want.Len == 0 {
		return false, err
	}
	last, err := c.from.Entries(ctx, key, want.Len-1, want.Len)
	if err != nil || len(last) == 0 {
		return false, err
	}

	have, err := c.to.ReadLog(ctx, key, []string{last[0].ID})
	return have.Len > want.Len && len(have.Found) == 1 && have.Found[0].Pos == last[0].Pos, err
}
