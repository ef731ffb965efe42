package bboltkit_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"iter"
	"path/filepath"
	"slices"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// layout has the choices that decide whether bbolt returns its own memory or a copy.
type layout struct {
	pageSize     int
	bucketPerKey bool
	// prefix begins each bucket's name, and so decides whether the bucket is aligned.
	prefix string
}

// table stores a record as its token, one byte for the marker, and the body.
type table struct {
	layout
	db *bbolt.DB
	// lends names the request that returns the bytes of its transaction, if any does.
	lends string
}

var tokenLength = len(rand.Text())

func openTable(t *testing.T, l layout, lends string) *table {
	db, err := bbolt.Open(filepath.Join(t.TempDir(), "db"), 0o600, &bbolt.Options{PageSize: l.pageSize, NoSync: true, NoGrowSync: true})
	assert.Must(t, err)
	t.Cleanup(func() { assert.NoError(t, db.Close()) })

	return &table{layout: l, db: db, lends: lends}
}

func (b *table) bucketOf(sort, key string) []byte {
	if b.bucketPerKey {
		return []byte(b.prefix + sort + key)
	}
	return []byte(b.prefix + sort)
}

func (b *table) get(tx *bbolt.Tx, sort, key string, name []byte) []byte {
	if bucket := tx.Bucket(b.bucketOf(sort, key)); bucket != nil {
		return bucket.Get(name)
	}
	return nil
}

func (b *table) put(tx *bbolt.Tx, sort, key string, name, value []byte) error {
	bucket, err := tx.CreateBucketIfNotExists(b.bucketOf(sort, key))
	if err != nil {
		return err
	}
	return bucket.Put(name, value)
}

func (b *table) resultOf(request string, value []byte) []byte {
	if b.lends == request {
		return value
	}
	return bytes.Clone(value)
}

// recordName is never empty, which bbolt would refuse.
func recordName(key string) []byte { return []byte("/" + key) }

func rowName(key, id string) []byte { return fmt.Appendf(nil, "%q%q", key, id) }

func (b *table) Get(_ context.Context, key string) (body []byte, token string, err error) {
	err = b.db.View(func(tx *bbolt.Tx) error {
		if record := b.get(tx, "records", key, recordName(key)); record != nil {
			body, token = b.resultOf("Get", record[tokenLength+1:]), string(record[:tokenLength])
		}
		return nil
	})
	return body, token, err
}

func (b *table) Swap(_ context.Context, key, token string, body []byte, pending bool) (string, error) {
	next, marker := rand.Text(), "-"
	if pending {
		marker = "+"
	}

	return next, b.db.Update(func(tx *bbolt.Tx) error {
		record := b.get(tx, "records", key, recordName(key))
		if string(record[:min(len(record), tokenLength)]) != token {
			return backends.ErrConflict
		}
		return b.put(tx, "records", key, recordName(key), append([]byte(next+marker), body...))
	})
}

func (b *table) Insert(_ context.Context, key string, entries []outbox.Entry[[]byte]) []error {
	err := b.db.Update(func(tx *bbolt.Tx) error {
		for _, entry := range entries {
			name := rowName(key, entry.ID)
			if b.get(tx, "rows", key, name) != nil {
				continue
			}
			if err := b.put(tx, "rows", key, name, entry.Row); err != nil {
				return err
			}
		}
		return nil
	})
	return slices.Repeat([]error{err}, len(entries))
}

func (b *table) Find(_ context.Context, key string, ids []string) (map[string][]byte, error) {
	rows := map[string][]byte{}
	return rows, b.db.View(func(tx *bbolt.Tx) error {
		for _, id := range ids {
			if row := b.get(tx, "rows", key, rowName(key, id)); row != nil {
				rows[id] = b.resultOf("Find", row)
			}
		}
		return nil
	})
}

func (b *table) PendingKeys(context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		keys, err := b.listPending()
		if err != nil {
			yield("", err)
			return
		}

		for _, key := range keys {
			if !yield(key, nil) {
				return
			}
		}
	}
}

func (b *table) listPending() (keys []string, err error) {
	note := func(name, record []byte) error {
		if record[tokenLength] == '+' {
			keys = append(keys, string(name[1:]))
		}
		return nil
	}

	err = b.db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, bucket *bbolt.Bucket) error {
			if !bytes.HasPrefix(name, b.bucketOf("records", "")) {
				return nil
			}
			return bucket.ForEach(note)
		})
	})
	return keys, err
}
