package sqlite

// This file finishes the scrubs that a reader has prevented, or that a process has not lived to make.
//
// The duty is a note in the file, so every DB on the file finds it, also after a restart. A DB looks for the note on a
// reading connection, and takes the writer only if there is one. A scrub reads the note, empties the WAL, and then deletes
// the note if that is unchanged. Each note has a new number, so an erasure between those steps keeps its own.

import (
	"context"
	"sync"
	"time"
)

// The note is a row of the table deleted, under a name that no kind can have. A table of its own would need a new version
// of the schema, which earlier releases refuse.
const (
	putScrubNote    = `INSERT OR REPLACE INTO deleted (kind, fence) VALUES (':scrub', random() | 1)`
	selectScrubNote = `SELECT coalesce(max(fence), 0) FROM deleted WHERE kind = ':scrub'`
	deleteScrubNote = `DELETE FROM deleted WHERE kind = ':scrub' AND fence = +?`
)

// The pauses between two looks for the note grow, because a reader may never end, and each attempt makes the writes wait.
const (
	firstScrubPause   = time.Second
	longestScrubPause = time.Minute
)

// scrubNote is the number of a note, or noScrubNote.
type scrubNote int64

const noScrubNote scrubNote = 0

// noteScrub is the write that stores a new note.
func noteScrub(t *tx) error {
	_, err := t.Exec(putScrubNote)
	return err
}

// withScrubNote returns a write that stores a new note after w has succeeded.
func withScrubNote(w write) write {
	return func(t *tx) error {
		if err := w(t); err != nil {
			return err
		}
		return noteScrub(t)
	}
}

func (d *DB) readScrubNote(ctx context.Context) (note scrubNote, err error) {
	err = d.readers.QueryRowContext(ctx, selectScrubNote).Scan(&note)
	return note, err
}

// clearScrubNote deletes note, unless a later one has replaced it. It returns no error, because a note that stays only
// causes another scrub.
func (d *DB) clearScrubNote(ctx context.Context, note scrubNote) {
	if note == noScrubNote {
		return
	}

	_ = d.sharedWrites.Do(ctx, func(t *tx) error {
		_, err := t.Exec(deleteScrubNote, int64(note))
		return err
	})
}

// finishScrub makes one attempt at a scrub, if the file has a note. After any failure the note stays for the next attempt.
func (d *DB) finishScrub(ctx context.Context) {
	note, err := d.readScrubNote(ctx)
	if err != nil || note == noScrubNote {
		return
	}

	if err := d.truncateWAL(ctx); err == nil {
		d.clearScrubNote(ctx, note)
	}
}

// scrubWatcher is the goroutine that calls [DB.finishScrub] while a DB is open.
type scrubWatcher struct {
	prevented chan struct{} // Signals that a reader has just prevented a scrub. The pauses then start again.
	cancel    context.CancelFunc
	running   sync.WaitGroup
}

// start calls finish after growing pauses, until [scrubWatcher.stop].
func (w *scrubWatcher) start(finish func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	w.cancel = cancel
	w.prevented = make(chan struct{}, 1)

	w.running.Go(func() {
		for pause := firstScrubPause; ; {
			select {
			case <-ctx.Done():
				return
			case <-w.prevented:
				pause = firstScrubPause
			case <-time.After(pause):
				finish(ctx)
				pause = min(2*pause, longestScrubPause)
			}
		}
	})
}

// retrySoon makes the next pause the shortest, because most readers end soon.
func (w *scrubWatcher) retrySoon() {
	select {
	case w.prevented <- struct{}{}:
	default:
	}
}

// stop ends the goroutine, and waits for it.
func (w *scrubWatcher) stop() {
	w.cancel()
	w.running.Wait()
}
