package mongodb

import (
	"cmp"
	"context"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/bundled"
)

var (
	_ durable.RowFinder = engine{}
	_ bundled.IDChecker = engine{}
)

func (e engine) Put(ctx context.Context, key string, rows []durable.StoredRow) error {
	if err := checkNames(key); err != nil {
		return err
	}
	p := e.partition(key)
	return e.transact(ctx, p, "", func(ctx context.Context, w *writeSet) error { return e.addRows(ctx, w, p, rows) })
}

// addRows inserts the rows that the view of p does not have yet. It numbers them from the key's counter, which gives
// their order. Writing the counter also makes concurrent writers of the key's rows conflict.
func (e engine) addRows(ctx context.Context, w *writeSet, p partition, rows []durable.StoredRow) error {
	if len(rows) == 0 {
		return nil
	}

	counter := p.rows()
	refs := make([]ref, len(rows))
	for i, row := range rows {
		if err := checkNames(row.ID); err != nil {
			return err
		}
		refs[i] = counter.child(row.ID)
	}

	found, err := lookup[bodyDoc](ctx, e.DB, append(refs, counter), "seq")
	if err != nil {
		return err
	}
	seqs := map[ref]int64{} // The numbers of the existing rows, and the last number under the ref of the counter.
	for _, row := range found {
		seqs[row.Doc.Ref] = row.Seq
	}

	for i, r := range refs {
		if seqs[r] == 0 {
			seqs[counter]++
			seqs[r] = seqs[counter]
			w.checkValue(rows[i].Body)
			w.insert(bodyDoc{Doc: r.doc(), Seq: seqs[r], Body: rows[i].Body})
		}
	}
	w.put(counter, bodyDoc{Doc: counter.doc(), Seq: seqs[counter]})
	return nil
}

// children returns the refs of these children of r. It omits names that are too long to have been stored.
func (r ref) children(names []string) []ref {
	refs := make([]ref, 0, len(names))
	for _, name := range names {
		if len(name) <= maxName {
			refs = append(refs, r.child(name))
		}
	}
	return refs
}

func (e engine) Present(ctx context.Context, key string, ids []string) (present []string, err error) {
	p := e.partition(key)
	err = e.withSnapshot(ctx, p, func(ctx context.Context) error {
		found, err := lookup[ref](ctx, e.DB, p.rows().children(ids), "_id")
		present = make([]string, len(found))
		for i := 0; i < len(found) && err == nil; i++ {
			present[i], err = found[i].name()
		}
		return err
	})
	return present, err
}

// CheckIDs implements [bundled.IDChecker].
func (e engine) CheckIDs(key string, ids []string) error {
	return cmp.Or(checkNames(key), checkNames(ids...))
}

// FindRows implements [durable.RowFinder]. It shares its requests with other reads of the shard.
func (e engine) FindRows(ctx context.Context, key string, ids []string) ([]durable.StoredRow, error) {
	if err := e.CheckIDs(key, ids); err != nil {
		return nil, err
	}

	p := e.partition(key)
	refs := p.rows().children(ids)
	result, err := e.read(ctx, readRequest{p: p, docs: refs})
	if err != nil {
		return nil, err
	}

	var rows []durable.StoredRow
	for i, r := range refs {
		row, err := decode[bodyDoc](result, r)
		if err != nil {
			return nil, err
		}
		if row.Doc.Ref.ID != "" {
			rows = append(rows, durable.StoredRow{ID: ids[i], Body: orEmpty(row.Body)})
		}
	}
	return rows, nil
}

func (e engine) Rows(ctx context.Context, key string) ([]durable.StoredRow, error) {
	p := e.partition(key)
	found, err := findLatest[bodyDoc](ctx, e.DB, p, descendants(p.rows()))
	slices.SortFunc(found, func(a, b bodyDoc) int { return cmp.Compare(a.Seq, b.Seq) })

	rows := make([]durable.StoredRow, len(found))
	for i := 0; i < len(found) && err == nil; i++ {
		rows[i].Body = orEmpty(found[i].Body)
		rows[i].ID, err = found[i].Doc.Ref.name()
	}
	return rows, err
}

func (e engine) RemoveRows(ctx context.Context, key string, fence backends.Fence, ids []string) error {
	return e.removeFenced(ctx, key, fence, func(_ context.Context, w *writeSet, r recordDoc) error {
		w.lock(r.Doc.Ref)
		for _, row := range e.partition(key).rows().children(ids) {
			w.remove(row)
		}
		return nil
	})
}
