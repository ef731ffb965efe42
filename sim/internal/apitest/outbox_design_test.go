package apitest_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"iter"
	"maps"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// tokenFunc returns the token that follows old.
type tokenFunc func(old string, body []byte) string

// design describes a [paymentTable] and its test. The zero value is an ordinary, correct table with six requests.
type design struct {
	config   outbox.Config
	onlyFive bool
	key      func(n int) string
	row      func(id string) payment

	swapToken, commitToken tokenFunc
	// readTime is how long Get takes, and writeTime how long Swap and commit take.
	readTime, writeTime time.Duration

	recordKey, rowKey column
	swapRejects       func(key string) bool

	idFromRow bool
	// violates is a constraint on rows.
	violates func(outbox.Entry[payment]) bool
	// letsIn reports whether commit accepts a row for an ID that has one.
	letsIn func(stored, sent payment) bool
	// resends reports whether commit takes an equal body for a resent request.
	resends func(token string) bool

	// These requests drop their last, partial chunk if they have a size for chunks.
	insertChunk, findChunk, commitChunk int
	commitLimit                         int
}

func (d design) test(t *testing.T) {
	row := d.row
	if row == nil {
		row = func(id string) payment { return payment{ID: id, Cents: len(id)} }
	}

	var current *paymentTable
	open := func(*testing.T) outbox.Table[payment] {
		current = d.open()
		if d.onlyFive {
			return current
		}
		return outbox.Atomic(current, current.commit)
	}

	kit := sim.ForOutbox(open, d.config, row)
	kit.VirtualTime, kit.Histories = true, 1
	if d.key != nil {
		kit.Key = d.key
	}
	if d.config.Window > 0 {
		kit.View = func(_ outbox.Table[payment], _ context.Context, key string) ([]string, error) {
			return current.ids(key), nil
		}
	}
	kit.Test(t)
}

func (d design) open() *paymentTable {
	return &paymentTable{design: d, records: map[string]paymentRecord{}, rows: map[string]map[string]payment{}}
}

type paymentRecord struct {
	body    []byte
	token   string
	pending bool
}

// paymentTable is an outbox.Table that behaves as its design says.
type paymentTable struct {
	design

	mu      sync.Mutex
	records map[string]paymentRecord
	rows    map[string]map[string]payment // by key and ID
}

// fullChunks drops the last, partial chunk of a request that has to be split.
func fullChunks[T any](request []T, size int) []T {
	if size == 0 || len(request) <= size {
		return request
	}
	return request[:len(request)/size*size]
}

func (p *paymentTable) Get(_ context.Context, key string) ([]byte, string, error) {
	time.Sleep(p.readTime)
	p.mu.Lock()
	defer p.mu.Unlock()

	record := p.records[p.recordKey.compared(key)]
	return record.body, record.token, nil
}

func (p *paymentTable) Swap(_ context.Context, key, token string, body []byte, pending bool) (string, error) {
	time.Sleep(p.writeTime)
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.swapLocked(key, token, body, pending, p.swapToken)
}

func (p *paymentTable) swapLocked(key, token string, body []byte, pending bool, newToken tokenFunc) (string, error) {
	if p.swapRejects != nil && p.swapRejects(key) {
		return "", backends.ErrInvalid
	}
	if p.records[p.recordKey.compared(key)].token != token {
		return "", backends.ErrConflict
	}

	next := rand.Text()
	if newToken != nil {
		next = newToken(token, body)
	}
	p.records[p.recordKey.stored(key)] = paymentRecord{body, next, pending}
	return next, nil
}

// Insert is an upsert, which does no harm in this request.
func (p *paymentTable) Insert(_ context.Context, key string, entries []outbox.Entry[payment]) []error {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.putLocked(key, fullChunks(entries, p.insertChunk))
	return make([]error, len(entries))
}

func (p *paymentTable) putLocked(key string, entries []outbox.Entry[payment]) {
	key = p.rowKey.stored(key)
	if p.rows[key] == nil {
		p.rows[key] = map[string]payment{}
	}
	for _, entry := range entries {
		p.rows[key][p.idOf(entry)] = entry.Row
	}
}

func (p *paymentTable) idOf(entry outbox.Entry[payment]) string {
	if p.idFromRow {
		return entry.Row.ID
	}
	return entry.ID
}

func (p *paymentTable) commit(_ context.Context, key, token string, body []byte, entries []outbox.Entry[payment]) (string, error) {
	time.Sleep(p.writeTime)
	p.mu.Lock()
	defer p.mu.Unlock()

	held := p.records[p.recordKey.compared(key)]
	switch {
	case p.resends != nil && p.resends(token) && bytes.Equal(held.body, body):
		return held.token, nil
	case p.commitLimit > 0 && len(entries) > p.commitLimit, p.violates != nil && slices.ContainsFunc(entries, p.violates):
		return "", os.ErrInvalid
	}

	for _, entry := range entries {
		stored, present := p.rows[p.rowKey.compared(key)][p.idOf(entry)]
		if present && (p.letsIn == nil || !p.letsIn(stored, entry.Row)) {
			return "", os.ErrExist
		}
	}

	next, err := p.swapLocked(key, token, body, false, p.commitToken)
	if err == nil {
		p.putLocked(key, fullChunks(entries, p.commitChunk))
	}
	return next, err
}

func (p *paymentTable) Find(_ context.Context, key string, ids []string) (map[string]payment, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	found := map[string]payment{}
	for _, id := range fullChunks(ids, p.findChunk) {
		if row, ok := p.rows[p.rowKey.compared(key)][id]; ok {
			found[id] = row
		}
	}
	return found, nil
}

func (p *paymentTable) ids(key string) []string {
	p.mu.Lock()
	defer p.mu.Unlock()

	return slices.Sorted(maps.Keys(p.rows[p.rowKey.compared(key)]))
}

func (p *paymentTable) PendingKeys(context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		p.mu.Lock()
		records := maps.Clone(p.records)
		p.mu.Unlock()

		for key, record := range records {
			if record.pending && !yield(key, nil) {
				return
			}
		}
	}
}
