package retention

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/schedule"
)

const (
	page     = 256
	callCost = 10 // in entries
	timeout  = 30 * time.Second
)

// call paces, bounds and retries one call to the store.
func call[T any](ctx context.Context, w *Worker, do func(context.Context) (T, error)) (none T, err error) {
	defer failure.Recover(&err)
	if _, err := w.Pace.Wait(ctx, callCost); err != nil {
		return none, err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return schedule.RetryFailures[*backends.Error](ctx, w.Retry, do)
}

// visit applies the policy to one key.
type visit struct {
	*Worker
	Logs
	key     string
	pass    *progress
	secured bool
	last    int64 // the time of the last expired entry that trim has read
}

func (v *visit) run(ctx context.Context) error {
	log, err := call(ctx, v.Worker, func(ctx context.Context) (envelope.Log, error) { return v.Store.Read(ctx, v.key) })
	cutoffs := v.pass.Cutoffs
	if err != nil || log.Len == 0 || log.Len == 1 && cutoffs.Keys == 0 {
		return err
	}
	_, times, err := v.read(ctx, log.First, log.First+1)
	if err == nil && len(times) > 0 && log.First > 0 && cutoffs.IDs > math.MinInt64 {
		err = v.forget(ctx, log.First, times[0])
	}
	if err != nil || len(times) == 0 || times[0] >= cutoffs.Entries {
		return err
	}
	expired, err := v.trim(ctx, log)
	if previous := log.State.Previous; err == nil && previous.State != "" && previous.Offset < expired {
		_, err = call(ctx, v.Worker, func(ctx context.Context) (bool, error) { return true, v.DropPrevious(ctx, v.key, expired) })
	}
	if err == nil && expired == log.Len && v.last < cutoffs.Keys {
		return v.remove(ctx, log)
	}
	return err
}

// remove removes the key if it is finished, and the only ID that it has left may be forgotten.
func (v *visit) remove(ctx context.Context, log envelope.Log) error {
	rows, err := call(ctx, v.Worker, func(ctx context.Context) ([]durable.StoredEntry, error) {
		return v.Engine.Identities(ctx, v.key, 0, log.Len)
	})
	if err != nil || len(rows) == 0 {
		return err
	}
	if rows[0].Pos < log.Len-1 || !v.forgets(v.pass, rows[0].ID, v.last) { // The next pass examines it again.
		v.update(func(p *progress) { p.Earliest.Keys = min(p.Earliest.Keys, v.last) })
		return nil
	}
	_, err = call(ctx, v.Worker, func(ctx context.Context) (bool, error) { return true, v.Remove(ctx, v.key, log) })
	return err
}

// read returns a page of entries with their times. It is empty if the first was trimmed meanwhile.
func (v *visit) read(ctx context.Context, from, to int64) ([]durable.StoredEntry, []int64, error) {
	rows, err := call(ctx, v.Worker, func(ctx context.Context) ([]durable.StoredEntry, error) {
		return v.Engine.Entries(ctx, v.key, from, to)
	})
	if err != nil || len(rows) == 0 || rows[0].Pos != from {
		return nil, nil, err
	}
	times := make([]int64, len(rows))
	for i := 0; i < len(rows) && err == nil; i++ {
		times[i], err = envelope.TimeOf(rows[i].Body)
	}
	return rows, times, err
}

// forget removes the expired IDs before first. One without a time gets that of the entry at first. It stops
// at a page of IDs that a horizon keeps, so that a pass does not read them all again.
func (v *visit) forget(ctx context.Context, first, timeOfFirst int64) error {
	for next := int64(0); next < first; {
		rows, err := call(ctx, v.Worker, func(ctx context.Context) ([]durable.StoredEntry, error) {
			return v.Engine.Identities(ctx, v.key, next, first)
		})
		if err != nil || len(rows) == 0 || !rows[len(rows)-1].Trimmed { // The last means another log.
			return err
		}
		var changed []durable.StoredEntry
		for _, row := range rows {
			at, stamped := stampOf(row)
			if !stamped {
				at = timeOfFirst
			}
			if row.Body = v.remains(row.ID, at, at); row.Body == nil || !stamped {
				changed = append(changed, row)
			}
			if next = row.Pos + 1; stamped && at >= v.pass.Cutoffs.IDs {
				next = first
				break
			}
		}
		if done, err := v.expire(ctx, changed, len(rows)); !done || len(changed) == 0 {
			return err
		}
	}
	return nil
}

// stampOf returns the time in the body of a trimmed entry, if there is one.
func stampOf(row durable.StoredEntry) (at int64, stamped bool) {
	if len(row.Body) != 8 {
		return 0, false
	}
	return int64(binary.BigEndian.Uint64(row.Body)), true
}

// remains returns the body of a trimmed entry: nil to forget it, or else stamp, which is not before at.
func (v *visit) remains(id string, at, stamp int64) []byte {
	if v.forgets(v.pass, id, at) {
		return nil
	}
	return binary.BigEndian.AppendUint64(nil, uint64(stamp))
}

// trim removes the entries before the first that has not expired, and returns the offset of that. A
// binary search would let one entry from a slow clock take all those before it along.
func (v *visit) trim(ctx context.Context, log envelope.Log) (expired int64, err error) {
	limit, lacking := log.Len-1, ""
	for _, mark := range log.Marks {
		if mark.Shown < limit {
			limit, lacking = mark.Shown, mark.View
		}
	}
	for expired = log.First; expired <= limit; {
		rows, times, err := v.read(ctx, expired, min(expired+page, limit+1))
		young := slices.IndexFunc(times, func(at int64) bool { return at >= v.pass.Cutoffs.Entries })
		if young >= 0 {
			rows, times = rows[:young], times[:young]
		}
		if err != nil || len(rows) == 0 {
			return expired, err
		}
		v.last = times[len(times)-1]
		rows, latest := rows[:min(int64(len(rows)), limit-expired)], slices.Max(times)
		for i, row := range rows {
			rows[i].Body = v.remains(row.ID, times[i], latest) // Engines write equal bodies together.
		}
		if len(rows) > 0 && !v.secured {
			if v.secured, err = call(ctx, v.Worker, func(ctx context.Context) (bool, error) { return true, v.Secure(ctx, v.key, log) }); err != nil {
				return expired, err
			}
		}
		if done, err := v.expire(ctx, rows, len(rows)); !done {
			return expired, err
		}
		if expired += int64(len(times)); young >= 0 {
			return expired, nil
		}
	}
	return expired, heldUp(lacking)
}

// expire stores rows, of so many that were examined. done is false without an error if the log has
// changed meanwhile.
func (v *visit) expire(ctx context.Context, rows []durable.StoredEntry, examined int) (done bool, err error) {
	if _, err := v.Pace.Wait(ctx, examined); err != nil || len(rows) == 0 {
		return err == nil, err
	}
	var lacking string
	done, err = call(ctx, v.Worker, func(ctx context.Context) (_ bool, err error) {
		if lacking, err = v.Engine.ExpireLog(ctx, v.key, rows); failure.IsConflict(err) {
			return false, nil
		}
		return err == nil, err
	})
	if lacking != "" {
		return false, heldUp(lacking)
	}
	return done, err
}

func heldUp(view string) error {
	if view == "" {
		return nil
	}
	return fmt.Errorf("%w: the view %q lacks an expired entry", backends.ErrHeldUp, view)
}
