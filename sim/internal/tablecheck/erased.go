package tablecheck

import (
	"context"
	"slices"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/kit"
)

// Requests returns a function that erases the types of a table's requests. config and row are as in [Checks].
func Requests[Row any](config outbox.Config, row func(id string) Row) func(outbox.Table[Row]) *kit.Table {
	return func(table outbox.Table[Row]) *kit.Table {
		erased := erasedTable[Row]{table: table, row: row, maxRequest: requestSize(config)}
		if config.Window > 0 {
			return &kit.Table{Get: erased.get, Insert: erased.insert}
		}
		return &kit.Table{Get: erased.get, Find: erased.find, Insert: erased.insert}
	}
}

// erasedTable has the functions of a [kit.Table]. They keep to the size of a request, as a pipeline does.
type erasedTable[Row any] struct {
	table      outbox.Table[Row]
	row        func(id string) Row
	maxRequest int
}

func (e erasedTable[Row]) get(ctx context.Context, key any) (exists bool, err error) {
	_, token, err := e.table.Get(ctx, key.(string))
	return token != "", err
}

func (e erasedTable[Row]) find(ctx context.Context, key any, ids []any) (found []any, err error) {
	for chunk := range slices.Chunk(ids, e.maxRequest) {
		var asked []string
		for _, id := range chunk {
			asked = append(asked, id.(string))
		}

		rows, err := e.table.Find(ctx, key.(string), asked)
		if err != nil {
			return nil, err
		}
		for _, id := range chunk {
			if _, ok := rows[id.(string)]; ok {
				found = append(found, id)
			}
		}
	}
	return found, nil
}

func (e erasedTable[Row]) insert(ctx context.Context, key any, ids []any) (errs []error) {
	for chunk := range slices.Chunk(ids, e.maxRequest) {
		var entries []outbox.Entry[Row]
		for _, id := range chunk {
			entries = append(entries, outbox.Entry[Row]{ID: id.(string), Row: e.row(id.(string))})
		}
		errs = append(errs, e.table.Insert(ctx, key.(string), entries)...)
	}
	return errs
}
