package copying

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/goferry/goferry/backends/durable"
)

const (
	// pageBytes bounds the entries or rows of one write. A single larger one is written alone.
	pageBytes = 4 << 20
	// firstPage is how many entries are read before their size is known.
	firstPage = 16
)

// fit returns the longest prefix of all within pageBytes, but at least one element, and its size.
func fit[T any](all []T, size func(T) int) (page []T, total int) {
	for i, v := range all {
		if i > 0 && total+size(v) > pageBytes {
			return all[:i], total
		}
		total += size(v)
	}
	return all, total
}

// pager reads one log in pages of at most pageBytes.
type pager struct {
	from, to durable.LogCopier
	key      string
	limit    int64 // How many entries to ask for, estimated from the previous page.
}

// read returns a page of entries from an offset on, and the offset after it. Those before first were
// trimmed: they have no bodies, and may have been forgotten.
func (p *pager) read(ctx context.Context, e durable.LogCopier, from, to, first int64) (page []durable.StoredEntry, end int64, err error) {
	if from < first {
		page, err = e.Identities(ctx, p.key, from, min(to, first))
		for i := range page {
			page[i].Body = nil
		}
	} else {
		page, err = e.Entries(ctx, p.key, from, min(to, from+p.limit))
	}
	switch {
	case err != nil || from < first && len(page) == 0:
		return nil, min(to, first), err
	case from >= first && (len(page) == 0 || page[0].Pos != from):
		return nil, 0, fmt.Errorf("the entry at %d was trimmed or deleted meanwhile", from)
	}
	page, size := fit(page, func(e durable.StoredEntry) int { return len(e.ID) + len(e.Body) })
	if from >= first {
		p.limit = int64(max(1, pageBytes/(size/len(page)+1)))
	}
	return page, page[len(page)-1].Pos + 1, nil
}

// compare returns ErrOther unless both sides have the same entries in a part of the log. Of those
// before first it compares the IDs.
func (p *pager) compare(ctx context.Context, from, to, first int64) error {
	for from < to {
		want, end, err := p.read(ctx, p.from, from, to, first)
		if err != nil {
			return err
		}
		have, end, err := p.read(ctx, p.to, from, end, first)
		if err != nil {
			return err
		}
		if len(have) > 0 {
			want = want[:min(len(want), len(have))]
		}
		if !slices.EqualFunc(want, have, sameEntry) {
			return ErrOther
		}
		from = end
	}
	return nil
}

func sameEntry(a, b durable.StoredEntry) bool {
	return a.Pos == b.Pos && a.ID == b.ID && bytes.Equal(a.Body, b.Body)
}
