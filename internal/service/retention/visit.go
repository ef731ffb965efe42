package retention

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/fair"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/store/bundled"
)

const (
	// pageSize is the number of entries that a visit reads and trims at once.
	pageSize = 256
	// stampSize is the length of a stamp: the time that replaces a trimmed entry's body, in big-endian Unix microseconds.
	stampSize = 8
)

// errOtherLog means that the key has been removed and used again since its visit began.
var errOtherLog = errors.New("the key has another log")

// visit applies the policy to one key.
type visit struct {
	worker *Worker
	logs   Logs
	key    string
	pass   *progress // has the cutoffs and horizons; shared by the visits of a pass, which only read it
	// lastTime is the time of the last entry when the key was listed, or zero if the listing has no times.
	lastTime int64
	// commits limits the concurrent calls of callToCommit, unless it is nil.
	commits *fair.Pool

	firstPage    []durable.StoredEntry // the entries from the log's first offset on that readFirstPage has read
	stateSecured bool                  // The key's state is known to be readable without its entries.
	keepsIDs     bool                  // An ID before the log's last one may remain after this visit.

	// The ID and the time of the last expired entry that trim has read.
	lastExpiredID   string
	lastExpiredTime int64
}

// run forgets the key's expired IDs, trims its expired entries, drops an outdated state that was kept for the service's
// previous Version, and removes the key if it is finished.
func (v *visit) run(ctx context.Context) error {
	cutoffs := v.pass.Cutoffs
	log, err := call(ctx, v.worker, func(ctx context.Context) (envelope.Log, error) {
		return v.logs.Store.Read(ctx, v.key)
	})
	if err != nil || log.Len == 0 {
		return err
	}
	if log.Len == 1 && cutoffs.Keys == 0 {
		return nil // The last entry is removed only together with its key, and this pass removes no keys.
	}

	if err := v.readFirstPage(ctx, log); err != nil || len(v.firstPage) == 0 {
		return err
	}
	firstTime, err := envelope.TimeOf(v.firstPage[0].Body)
	if err != nil {
		return err
	}

	if log.First > 0 && cutoffs.IDs != keepIDs {
		err := v.forgetIDs(ctx, log.First, firstTime)
		if errors.Is(err, errOtherLog) {
			return nil // What this visit has read, including v.firstPage, says nothing about the key's new log.
		}
		if err != nil {
			return err
		}
	}
	if firstTime >= cutoffs.Entries {
		return nil
	}

	expiredEnd, err := v.trim(ctx, log)
	if err != nil {
		return err
	}
	if err := v.dropPreviousState(ctx, log.State.Previous, expiredEnd); err != nil {
		return err
	}

	keyExpired := expiredEnd == log.Len && v.lastExpiredTime < cutoffs.Keys
	if !keyExpired {
		return nil
	}
	return v.removeKey(ctx, log)
}

// readFirstPage reads the first entry of log into v.firstPage. Of a short log it reads all entries, which saves trim a
// call. Of a longer one it does not, because it is not yet known whether any has expired.
func (v *visit) readFirstPage(ctx context.Context, log envelope.Log) (err error) {
	to := log.First + 1
	if log.Len <= bundled.ShortLog {
		to = log.Len
	}

	v.firstPage, err = v.fetchEntries(ctx, log.First, to)
	return err
}

// fetchEntries reads a page of entries, whose bodies may end after their times. The page is empty if the entry at the
// offset from was trimmed meanwhile.
func (v *visit) fetchEntries(ctx context.Context, from, to int64) ([]durable.StoredEntry, error) {
	rows, err := call(ctx, v.worker, func(ctx context.Context) ([]durable.StoredEntry, error) {
		if reader, ok := durable.As[bundled.PrefixReader](v.logs.Engine); ok {
			return reader.EntryPrefixes(ctx, v.key, from, to)
		}
		return v.logs.Engine.Entries(ctx, v.key, from, to)
	})
	if err != nil {
		return nil, err
	}

	if len(rows) == 0 || rows[0].Pos != from {
		v.examineAgain() // The other trim may have left nothing that would cause a further visit.
		return nil, nil
	}
	return rows, nil
}

// readEntries returns a page of entries with their times, as fetchEntries does. It makes no call if v.firstPage has the
// whole page.
func (v *visit) readEntries(ctx context.Context, from, to int64) (rows []durable.StoredEntry, _ []int64, err error) {
	if from == v.firstPage[0].Pos && to-from <= int64(len(v.firstPage)) {
		rows = slices.Clone(v.firstPage[:to-from])
	} else if rows, err = v.fetchEntries(ctx, from, to); err != nil {
		return nil, nil, err
	}

	times := make([]int64, len(rows))
	for i, row := range rows {
		times[i], err = envelope.TimeOf(row.Body)
		if err != nil {
			return nil, nil, err
		}
	}
	return rows, times, nil
}

// readIDs returns a page of the entries whose IDs are not forgotten, whether they are trimmed or not. An untrimmed
// entry comes without its body. The body of a trimmed one is its stamp, if it has one: see stampOf.
func (v *visit) readIDs(ctx context.Context, from, to int64) ([]durable.StoredEntry, error) {
	return call(ctx, v.worker, func(ctx context.Context) ([]durable.StoredEntry, error) {
		return v.logs.Engine.Identities(ctx, v.key, from, to)
	})
}

// forgetIDs removes the expired IDs of the trimmed entries. The parameter first is the offset of the first untrimmed
// entry, and firstTime is that entry's time. A trimmed entry's age comes from its stamp, the time that is stored as its
// body. One without a stamp gets firstTime as its stamp.
//
// forgetIDs stops at the first stamp that has not expired. It also stops at a page in which nothing changes, as when a
// sender may still repeat all its IDs (see [horizon]). Otherwise every pass would read all such pages again.
func (v *visit) forgetIDs(ctx context.Context, first, firstTime int64) error {
	for next := int64(0); next < first; {
		rows, err := v.readIDs(ctx, next, first)
		if err != nil || len(rows) == 0 {
			return err
		}
		if !rows[len(rows)-1].Trimmed {
			return errOtherLog
		}

		var changed []durable.StoredEntry
		for _, row := range rows {
			stamp, stamped := stampOf(row)
			if !stamped {
				stamp = firstTime
			}
			row.Body = v.trimmedBody(row.ID, stamp, stamp)
			v.keepsIDs = v.keepsIDs || row.Body != nil
			if row.Body == nil || !stamped {
				changed = append(changed, row)
			}

			next = row.Pos + 1
			if stamped && stamp >= v.pass.Cutoffs.IDs {
				next = first // This page is the last.
				break
			}
		}

		stored, err := v.expire(ctx, changed, len(rows))
		if !stored || len(changed) == 0 {
			v.keepsIDs = true
			return err
		}
	}
	return nil
}

// stampOf returns the time in the body of a trimmed entry, if there is one.
func stampOf(row durable.StoredEntry) (stamp int64, stamped bool) {
	if len(row.Body) != stampSize {
		return 0, false
	}
	return int64(binary.BigEndian.Uint64(row.Body)), true
}

// trimmedBody returns the new body for a trimmed entry with the given ID and time. That is nil if the ID may be
// forgotten, and otherwise the encoding of stamp, which must not be before entryTime.
func (v *visit) trimmedBody(id string, entryTime, stamp int64) []byte {
	if v.worker.mayForget(v.pass, id, entryTime) {
		return nil
	}
	return binary.BigEndian.AppendUint64(nil, uint64(stamp))
}

// trim trims the entries before the first one that has not expired, as far as trimLimit allows. It returns the offset
// after the last expired entry that it has found, and an error if an expired entry must stay because a view has yet to
// receive it.
//
// trim reads every entry, because the times in a log need not be in order. A binary search could land on an entry that
// a slow clock has dated too early, and would then trim the unexpired entries before it too.
func (v *visit) trim(ctx context.Context, log envelope.Log) (expiredEnd int64, err error) {
	limit, laggingView := trimLimit(log)

	// The entry at limit stays, but it is read to find out whether it has expired too.
	expiredEnd = log.First
	for expiredEnd <= limit {
		rows, times, err := v.readEntries(ctx, expiredEnd, min(expiredEnd+pageSize, limit+1))
		if err != nil {
			return expiredEnd, err
		}

		firstLive := slices.IndexFunc(times, func(at int64) bool { return at >= v.pass.Cutoffs.Entries })
		reachedLive := firstLive >= 0
		if reachedLive {
			rows, times = rows[:firstLive], times[:firstLive]
		}
		if len(rows) == 0 {
			return expiredEnd, nil
		}
		v.lastExpiredID = rows[len(rows)-1].ID
		v.lastExpiredTime = times[len(times)-1]

		// All entries of the page get the page's latest time as their stamp (their new body), because engines write equal
		// bodies together.
		stamp := slices.Max(times)
		rows = rows[:min(int64(len(rows)), limit-expiredEnd)]
		for i, row := range rows {
			rows[i].Body = v.trimmedBody(row.ID, times[i], stamp)
			v.keepsIDs = v.keepsIDs || rows[i].Body != nil
		}

		if len(rows) > 0 {
			if err := v.secureState(ctx, log); err != nil {
				return expiredEnd, err
			}
		}
		stored, err := v.expire(ctx, rows, len(rows))
		if !stored {
			if err == nil {
				// The conflict may be with an earlier attempt whose reply was lost. No entry may be left to trim then.
				v.examineAgain()
			}
			return expiredEnd, err
		}

		expiredEnd += int64(len(times))
		if reachedLive {
			return expiredEnd, nil
		}
	}
	return expiredEnd, heldUpBy(laggingView)
}

// trimLimit returns the offset of the first entry that must stay whatever its age. That is the offset of the last
// entry, or the lowest checkpoint if that is lower. In the second case laggingView names the checkpoint's view.
func trimLimit(log envelope.Log) (limit int64, laggingView string) {
	limit = log.Len - 1
	for _, mark := range log.Marks {
		if mark.Shown < limit {
			limit = mark.Shown
			laggingView = mark.View
		}
	}
	return limit, laggingView
}

// secureState makes sure, once in a visit, that the key's state can be read without the entries of log.
func (v *visit) secureState(ctx context.Context, log envelope.Log) error {
	if v.stateSecured {
		return nil
	}

	secure := func(ctx context.Context) error { return v.worker.Secure(ctx, v.key, log) }
	var err error
	if log.State.Version == v.worker.Version {
		err = callWithoutResult(ctx, v.worker, secure)
	} else {
		err = v.callToCommit(ctx, secure)
	}

	v.stateSecured = err == nil
	return err
}

// callToCommit makes a call in which the service commits an entry. Such a call competes with commands for the service's
// lanes and connections, so only a few may run at once, however many visits do.
func (v *visit) callToCommit(ctx context.Context, do func(context.Context) error) (err error) {
	if v.commits != nil {
		slot, acquireErr := v.commits.Acquire(ctx)
		if acquireErr != nil {
			return acquireErr
		}
		defer func() { v.commits.Release(slot, err == nil) }()
	}
	return callWithoutResult(ctx, v.worker, do)
}

// expire trims rows, if there are any, and stores their new bodies. examined is the number of entries to count against
// the rate limit. If the log has changed meanwhile, stored is false and there is no error.
func (v *visit) expire(ctx context.Context, rows []durable.StoredEntry, examined int) (stored bool, err error) {
	if err := v.worker.pace(ctx, examined); err != nil {
		return false, err
	}
	if len(rows) == 0 {
		return true, nil
	}

	var laggingView string
	stored, err = call(ctx, v.worker, func(ctx context.Context) (_ bool, err error) {
		laggingView, err = v.logs.Engine.ExpireLog(ctx, v.key, rows)
		if failure.IsConflict(err) {
			return false, nil
		}
		return err == nil, err
	})
	if laggingView != "" {
		return false, heldUpBy(laggingView)
	}
	return stored, err
}

// heldUpBy returns the error for a view that has yet to receive an expired entry, or nil if view is empty.
func heldUpBy(view string) error {
	if view == "" {
		return nil
	}
	return fmt.Errorf("%w: the view %q lacks an expired entry", backends.ErrHeldUp, view)
}

// dropPreviousState removes the state that the key keeps for the service's previous Version, if there is one. It does
// so only once an entry that was committed after that state has expired. The entries before the offset expiredEnd have
// expired.
func (v *visit) dropPreviousState(ctx context.Context, previous envelope.Snapshot, expiredEnd int64) error {
	if previous.State == "" || previous.Offset >= expiredEnd {
		return nil
	}

	return v.callToCommit(ctx, func(ctx context.Context) error { return v.worker.DropPrevious(ctx, v.key, expiredEnd) })
}

// removeKey removes an expired key if it is finished, has only the ID of its last entry left, and that ID may be
// forgotten.
func (v *visit) removeKey(ctx context.Context, log envelope.Log) error {
	if v.keepsIDs || !v.worker.mayForget(v.pass, v.lastExpiredID, v.lastExpiredTime) {
		v.examineAgain()
		return nil
	}

	return callWithoutResult(ctx, v.worker, func(ctx context.Context) error { return v.worker.Remove(ctx, v.key, log) })
}

// examineAgain keeps the key from counting as examined, so that the next pass visits it again to see if it is finished.
func (v *visit) examineAgain() {
	lastTime := cmp.Or(v.lastTime, v.lastExpiredTime)
	v.worker.updateProgress(func(p *progress) { p.Earliest.Keys = min(p.Earliest.Keys, lastTime) })
}
