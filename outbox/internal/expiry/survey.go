package expiry

import (
	"bytes"
	"context"
	"math"
	"slices"
	"sync"

	"github.com/goferry/goferry/internal/store/rowstore"
)

// survey is a run whose keys share their reads, unless they have many old rows. If a shared read fails, its keys are read one
// by one, and only the errors of those reads count.
type survey struct {
	pagedRun

	surveyor   rowstore.Surveyor
	firstPager rowstore.FirstPager     // nil if the surveyor is none
	shortKeys  rowstore.ShortKeyReader // nil if the surveyor is none
	atOnce     int                     // The keys whose first pages may be read together or concurrently. It is at least 1.
}

func (s survey) expireAll(ctx context.Context) {
	for keys := range s.pages(ctx, s.surveyor.ListKeys) {
		switch {
		case s.indexed:
			s.expireInGroups(ctx, keys, rowstore.MaxSurveyedKeys)
		case s.shortKeys != nil:
			for part := range slices.Chunk(keys, keysPerFlush) {
				visitEach(ctx, s.run, slices.Collect(slices.Chunk(part, sharedPages)), s.expireWithoutIndex)
			}
		default:
			visitEach(ctx, s.run, keys, s.expire)
		}

		if len(keys) > 0 && s.dropsCopies(ctx) {
			s.dropCopies(ctx, s.suspects(ctx, keys))
		}
	}
}

// expireInGroups reads the oldest rows of size keys at a time, each of which gets an equal part of replyBytes. Keys with a
// wider row are read again in smaller groups.
func (s survey) expireInGroups(ctx context.Context, keys []string, size int) {
	if size <= 1 {
		visitEach(ctx, s.run, keys, s.expireAlone)
		return
	}

	for group := range slices.Chunk(keys, size) {
		if !s.goesOn(ctx) {
			return
		}

		oldest, err := s.surveyor.OldestRows(ctx, group, replyBytes/len(group))
		if err != nil {
			visitEach(ctx, s.run, group, s.expireAlone)
			continue
		}
		s.rowReads = 0

		var narrow []rowstore.Row
		var wide []string
		for _, row := range shuffled(oldest) {
			if lacksBody(row) {
				wide = append(wide, row.Key)
			} else {
				narrow = append(narrow, row)
			}
		}

		visitEach(ctx, s.run, slices.Collect(slices.Chunk(narrow, s.atOnce)), s.expireFromOldest)
		s.expireInGroups(ctx, wide, size/10)
	}
}

func (s survey) expireAlone(ctx context.Context, key string) {
	s.expireFromOldest(ctx, s.read(ctx, key, rowstore.Range{From: 1, To: math.MaxInt64, Limit: 1}))
}

// start is the first page of a key whose oldest row is old.
type start struct {
	oldest rowstore.Row
	limit  int

	isRead bool
	rows   []rowstore.Row
	err    error
}

func (first *start) read(ctx context.Context, pager rowstore.Pager) {
	first.rows, first.err = pager.PageRows(ctx, first.oldest.Key, rowstore.Range{From: 1, To: math.MaxInt64, Limit: first.limit})
	first.isRead = true
}

// expireFromOldest expires keys whose oldest rows have been read, perhaps a thousand keys ago. If such a row is old, it
// reads the key from its beginning again, because a key that has been deleted since can have new rows with lower numbers.
func (s survey) expireFromOldest(ctx context.Context, oldest []rowstore.Row) {
	for len(oldest) > 0 && s.goesOn(ctx) {
		starts, judged := s.judgeOldest(ctx, oldest)
		oldest = oldest[judged:]

		s.readAhead(ctx, starts)
		for _, first := range starts {
			if !s.goesOn(ctx) {
				return
			}

			if !first.isRead {
				first.read(ctx, s.pager)
			}
			if s.noteRead(ctx, first.oldest.Key, first.err) {
				s.expireFrom(ctx, first)
			}
			s.flushIfLate(ctx)
		}
		s.flushIfLate(ctx)
	}
}

// judgeOldest returns the starts of the keys whose oldest rows are old, and the number of rows that it has judged. It stops
// early if the run is late, because a slow judge could otherwise use up the time before any row is removed.
func (s survey) judgeOldest(ctx context.Context, oldest []rowstore.Row) (starts []start, judged int) {
	for _, row := range oldest {
		if s.isOld(row) {
			starts = append(starts, start{oldest: row, limit: min(firstPage, 1+pageAfter(row))})
		}

		judged++
		if s.isLate(ctx) || ctx.Err() != nil {
			break
		}
	}
	return starts, judged
}

// readAhead reads those of starts for which that is faster than reading each in its turn.
func (s survey) readAhead(ctx context.Context, starts []start) {
	switch {
	case len(starts) < 2 || !s.goesOn(ctx):
	case s.firstPager != nil:
		s.readTogether(ctx, starts)
	default:
		var reads sync.WaitGroup
		for i := range starts {
			reads.Go(func() { starts[i].read(ctx, s.pager) })
		}
		reads.Wait()
	}
}

func (s survey) expireFrom(ctx context.Context, first start) {
	oldest, rows := first.oldest, first.rows
	full := len(rows) == first.limit

	if len(rows) > 0 && rows[0].Seq == oldest.Seq && rows[0].ID == oldest.ID && bytes.Equal(rows[0].Body, oldest.Body) {
		if !s.add(ctx, rows[0]) { // The judge sees each row once.
			return
		}
		rows = rows[1:]
	}
	if s.take(ctx, rows...) == len(rows) && full {
		s.followIndex(ctx, oldest.Key, rows[len(rows)-1].Seq+1, pageAfter(rows...))
	}
}

// suspects returns those of keys whose records may have a copy of a removed row.
func (s survey) suspects(ctx context.Context, keys []string) (suspects []suspect) {
	prefixes, err := s.surveyor.RecordPrefixes(ctx, keys)
	if err != nil {
		return suspectAll(keys)
	}

	copied := map[string]string{}
	for key, prefix := range prefixes {
		id, found := FirstCopied(prefix)
		if found {
			copied[key] = id
		} else if hasOutbox(prefix) { // The ID is longer than the prefix.
			suspects = append(suspects, suspect{key: key})
		}
	}
	if len(copied) == 0 {
		return suspects
	}

	intact, err := s.surveyor.KeysWithRow(ctx, copied)
	if err != nil {
		return suspectAll(keys)
	}
	for _, key := range intact {
		delete(copied, key)
	}

	for key, id := range copied {
		suspects = append(suspects, suspect{key, map[string]bool{id: false}})
	}
	return suspects
}
