package expiry

import (
	"cmp"
	"context"
	"slices"

	"github.com/goferry/goferry/internal/store/rowstore"
)

// This file has the reads of a [rowstore.FirstPager] and a [rowstore.ShortKeyReader]. Each row gets an equal part of
// replyBytes. A key with a wider row is read alone afterwards, and so are all keys of a request that has failed.

// readTogether reads starts in one request.
func (s survey) readTogether(ctx context.Context, starts []start) {
	maxBody := replyBytes / (len(starts) * firstPage)

	var keys []string
	for _, first := range starts {
		if len(first.oldest.Body) <= maxBody {
			keys = append(keys, first.oldest.Key)
		}
	}
	if len(keys) == 0 {
		return
	}

	rows, err := s.firstPager.FirstPages(ctx, keys, firstPage, maxBody)
	if err != nil {
		return
	}

	pages := pagesOf(rows)
	for i := range starts {
		page := pages[starts[i].oldest.Key]
		if len(page) > 0 && !slices.ContainsFunc(page, lacksBody) {
			starts[i].rows, starts[i].isRead = page, true
		}
	}
}

// expireWithoutIndex shares one request among those of keys whose rows all fit a first page. The first page of a longer key
// takes a read of all its rows, so a request for many such keys could outlast its timeout or the deadline of the run.
func (s survey) expireWithoutIndex(ctx context.Context, keys []string) {
	pages, isRead := s.readShortKeys(ctx, keys)

	for _, key := range keys {
		if !s.goesOn(ctx) {
			return
		}

		if isRead && !slices.ContainsFunc(pages[key], lacksBody) {
			s.rowReads = 0
			s.take(ctx, pages[key]...)
		} else {
			s.expire(ctx, key)
		}
		s.flushIfLate(ctx)
	}
}

// readShortKeys reads only a full group. If a few keys were all long, the wasted request would be much of their time.
func (s survey) readShortKeys(ctx context.Context, keys []string) (pages map[string][]rowstore.Row, isRead bool) {
	if len(keys) < sharedPages {
		return nil, false
	}

	rows, err := s.shortKeys.ShortKeys(ctx, keys, firstPage, replyBytes/(sharedPages*firstPage))
	return pagesOf(rows), err == nil
}

// pagesOf returns the rows of each key, oldest first. It reorders rows.
func pagesOf(rows []rowstore.Row) map[string][]rowstore.Row {
	slices.SortFunc(rows, func(a, b rowstore.Row) int { return cmp.Compare(a.Seq, b.Seq) })

	pages := map[string][]rowstore.Row{}
	for _, row := range rows {
		pages[row.Key] = append(pages[row.Key], row)
	}
	return pages
}

func lacksBody(row rowstore.Row) bool { return len(row.Body) == 0 }
