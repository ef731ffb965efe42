package expiry

import (
	"bytes"
	"context"
	"math"
	"slices"

	"github.com/goferry/goferry/internal/store/rowstore"
)

// survey is a run whose keys share their reads, unless they have old rows. If a shared read fails, its keys are read one
// by one, and only the errors of those reads count.
type survey struct {
	pagedRun

	surveyor rowstore.Surveyor
}

func (s survey) expireAll(ctx context.Context) {
	for keys := range s.pages(ctx, s.surveyor.ListKeys) {
		if s.indexed {
			s.expireInGroups(ctx, keys, rowstore.MaxSurveyedKeys)
		} else {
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

		var wide []string
		visitEach(ctx, s.run, shuffled(oldest), func(ctx context.Context, row rowstore.Row) {
			if len(row.Body) == 0 {
				wide = append(wide, row.Key)
				return
			}
			s.expireFromOldest(ctx, row)
		})
		s.expireInGroups(ctx, wide, size/10)
	}
}

func (s survey) expireAlone(ctx context.Context, key string) {
	for _, oldest := range s.read(ctx, key, rowstore.Range{From: 1, To: math.MaxInt64, Limit: 1}) {
		s.expireFromOldest(ctx, oldest)
	}
}

// expireFromOldest expires a key whose oldest row has been read, perhaps a thousand keys ago. If that is old, it reads the
// key from its beginning again, because a key that has been deleted since can have new rows with lower numbers.
func (s survey) expireFromOldest(ctx context.Context, oldest rowstore.Row) {
	if !s.isOld(oldest) {
		return
	}

	limit := min(firstPage, 1+pageAfter(oldest))
	rows := s.read(ctx, oldest.Key, rowstore.Range{From: 1, To: math.MaxInt64, Limit: limit})
	full := len(rows) == limit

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
