package erase

import (
	"cmp"
	"context"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/stuck"
	"github.com/goferry/goferry/internal/store/share"
)

// Purger purges many keys of one service concurrently. Each purge must read all pending messages of the service, so
// concurrent purges share that scan. A purge shares only a scan that begins after its call, because an earlier one could
// miss a message that was delivered to its key.
type Purger struct {
	scans *share.Group[Key]
}

// NewPurger starts a Purger. Call [Purger.Close] to stop it.
func NewPurger() *Purger {
	config := share.Config[Key]{Workers: 1, Max: 1000, Slow: time.Second, Run: checkNoMessages}
	return &Purger{scans: share.New(config)}
}

// Purge is [Key.Purge].
func (p *Purger) Purge(ctx context.Context, k Key, log envelope.Log) error {
	if err := k.checkPurgeable(log); err != nil {
		return err
	}
	if err := p.scans.Do(ctx, k); err != nil {
		return err
	}
	return k.logs().Delete(ctx, k.Name, log)
}

// Close waits for the running scans, and makes later purges fail.
func (p *Purger) Close() { p.scans.Close() }

// checkNoMessages returns an error for each of keys, which belong to one service. That is [backends.ErrHeldUp] if a
// sender's checkpoint has not yet passed a message for the key. A purge forgets the key's IDs, so even a message that
// was applied could be applied again.
func checkNoMessages(ctx context.Context, keys []Key) []error {
	errs := make([]error, len(keys))
	indexes := map[string][]int{}
	for i, k := range keys {
		indexes[k.Name] = append(indexes[k.Name], i)
	}

	scan := func() (err error) {
		defer failure.Recover(&err) // The engine may be the user's.

		anySender := func(string) bool { return true }
		return eachPendingMessage(ctx, keys[0].Store, anySender, func(c stuck.Command) error {
			for _, i := range indexes[c.To] {
				errs[i] = keys[i].heldUpBy(c)
			}
			delete(indexes, c.To)

			if len(indexes) == 0 {
				return errs[0] // Every key has its error, so the scan can stop.
			}
			return nil
		})
	}

	scanErr := scan()
	for i := range errs {
		errs[i] = cmp.Or(errs[i], scanErr)
	}
	return errs
}
