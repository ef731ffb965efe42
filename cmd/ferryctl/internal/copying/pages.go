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

// read returns a page of entries from an offset on. Those before first were trimmed, and have no
// bodies.
func (p *pager) read(ctx context.Context, e durable.LogCopier, from, to, first int64) (page []durable.StoredEntry, err error) {
	if from < first {
		page, err = e.Identities(ctx, p.key, from, min(to, first))
	} else {
		page, err = e.Entries(ctx, p.key, from, min(to, from+p.limit))
	}
	if err != nil {
		return nil, err
	}
	if len(page) == 0 || page[0].Pos != from {
		return nil, fmt.Errorf("the entry at %d was trimmed or deleted meanwhile", from)
	}
	page, size := fit(page, func(e durable.StoredEntry) int { return len(e.ID) + len(e.Body) })
	if from >= first {
		p.limit = int64(max(1, pageBytes/(size/len(page)+1)))
	}
	return page, nil
}

// compare returns ErrOther unless both sides have the same entries in a part of the log. Of those
// before first it compares the IDs.
func (p *pager) compare(ctx context.Context, from, to, first int64) error {
	for from < to {
		want, err := p.read(ctx, p.from, from, to, first)
		if err != nil {
			return err
		}
		have, err := p.read(ctx, p.to, from, from+int64(len(want)), first)
		if err != nil {
			return err
		}
		if !slices.EqualFunc(want[:len(have)], have, sameEntry) {
			return ErrOther
		}
		from += int64(len(have))
	}
	return nil
}

func sameEntry(a, b durable.StoredEntry) bool {
	return a.Pos == b.Pos && a.ID == b.ID && bytes.Equal(a.Body, b.Body)
}
