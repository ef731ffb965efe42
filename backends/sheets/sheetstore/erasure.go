package sheetstore

import (
	"context"
	"strconv"
	"strings"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/base/hint"
)

// removeBefore removes the rows of a service that precede tombstones, which are given by origin. Later
// rows stay, because a tombstone may be delivered again after its key has started anew.
func removeBefore[E any](ctx context.Context, db *DB, table, service string, tombstones map[string]goferry.Entry[E]) error {
	seen, err := db.readTable(ctx, table, table, columnService, columnOrigin)
	if err != nil {
		return err
	}

	shared := false
	for _, row := range seen[table].rows {
		owner := text(row, columnService)
		shared = shared || owner != "" && owner != service
	}

	// The logs are read after the table, so they have the entry of every later row.
	later := map[string]map[string]bool{}
	for from, tombstone := range tombstones {
		if later[from], err = uidsSince(ctx, tombstone); err != nil {
			return err
		}
	}

	var removals []change
	for key, row := range seen[table].rows {
		from, at, _ := strings.Cut(text(row, columnOrigin), "/")
		tombstone, deleted := tombstones[from]
		offset, err := strconv.ParseInt(at, 10, 64)
		if !deleted || err != nil || shared && text(row, columnService) != service {
			continue
		}

		// Offsets start again when a key is removed or purged, so an earlier row can have a higher one.
		fromRemovedLog := later[from] != nil && !later[from][key]
		if offset < tombstone.Offset || fromRemovedLog {
			removals = append(removals, change{table: table, key: key})
		}
	}
	return db.changeAll(ctx, table, removals)
}

// historian is a goferry.Service whose events have the type E.
type historian[E any] interface {
	History(ctx context.Context, key string, from int64, limit int) ([]goferry.Entry[E], error)
}

// uidsSince returns the UIDs of tombstone and of the entries after it. It returns nil if the log no longer
// has all of them. The view has then passed the tombstone, so this delivery is a late duplicate.
func uidsSince[E any](ctx context.Context, tombstone goferry.Entry[E]) (map[string]bool, error) {
	service, ok := hint.ServiceAs[historian[E]](ctx)
	if !ok {
		return nil, nil
	}

	const pageSize = 256
	uids := map[string]bool{}
	for next := tombstone.Offset; ; next += pageSize {
		page, err := service.History(ctx, tombstone.Key, next, pageSize+1) // Pages overlap, which reveals a trim.
		if err != nil {
			return nil, err
		}
		if len(page) == 0 || page[0].Offset != next {
			return nil, nil
		}

		for _, entry := range page {
			uids[entry.UID()] = true
		}
		if !uids[tombstone.UID()] {
			return nil, nil
		}
		if len(page) <= pageSize {
			return uids, nil
		}
	}
}
