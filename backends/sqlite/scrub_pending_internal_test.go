package sqlite

import (
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
)

func TestAScrubKeepsTheNoteOfALaterErasure(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		db, _ := openFile(t)
		ctx := t.Context()
		assert.Must(t, db.sharedWrites.Do(ctx, noteScrub))
		earlier := assert.Value(db.readScrubNote(ctx))
		assert.Must(t, db.sharedWrites.Do(ctx, noteScrub))

		db.clearScrubNote(ctx, earlier)

		assert.Equal(t, assert.Value(db.readScrubNote(ctx)) == noScrubNote, false)
	})
}

func TestAClosedDBRefusesAScrub(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	assert.Must(t, db.Close())

	err := engine{db, "test"}.Scrub(t.Context())

	assert.ErrorIs(t, err, ErrClosed)
	assert.ErrorIs(t, err, backends.ErrRefused)
}
