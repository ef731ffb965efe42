package apitest_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim"
)

// stateAPI is a store whose write returns no ETag, like the state API of Dapr.
type stateAPI interface {
	// Get returns the ETag "" if there is no value.
	Get(ctx context.Context, name string) (value []byte, etag string, err error)
	// GetMany returns those of the values that exist. It fails if the read of any one does.
	GetMany(ctx context.Context, names []string) (map[string][]byte, error)
	// Save returns backends.ErrConflict unless the value still has this ETag. With "" it must only create, and may
	// refuse that with a plain error, as Dapr does on PostgreSQL and Redis.
	Save(ctx context.Context, name string, value []byte, etag string) error
	// List returns the values whose names begin with prefix.
	List(ctx context.Context, prefix string) (map[string][]byte, error)
}

// stateTable is an [outbox.Table] on such a store. Its tokens are random and are a part of the record, so Swap knows the new one
// before it writes. An ETag is used only within one Swap.
type stateTable struct{ api stateAPI }

type tokenRecord struct {
	Token   string
	Pending bool
	Body    []byte
}

const recordPrefix = "record/"

func rowName(key, id string) string { return fmt.Sprintf("row/%d/%s/%s", len(key), key, id) }

func (s stateTable) read(ctx context.Context, key string) (record tokenRecord, etag string, err error) {
	value, etag, err := s.api.Get(ctx, recordPrefix+key)
	if err != nil || etag == "" {
		return record, "", err
	}

	err = json.Unmarshal(value, &record)
	return record, etag, err
}

func (s stateTable) Get(ctx context.Context, key string) (body []byte, token string, err error) {
	record, _, err := s.read(ctx, key)
	return record.Body, record.Token, err
}

func (s stateTable) Swap(ctx context.Context, key, token string, body []byte, pending bool) (next string, err error) {
	stored, etag, err := s.read(ctx, key)
	if err != nil {
		return "", err
	}
	if stored.Token != token {
		return "", backends.ErrConflict
	}

	record := tokenRecord{Token: rand.Text(), Pending: pending, Body: body}
	value, err := json.Marshal(record)
	if err != nil {
		return "", err
	}

	// The ETag refuses this write if another has come since the comparison.
	return record.Token, s.save(ctx, recordPrefix+key, value, etag)
}

// save is Save with backends.ErrConflict for a create of a value that exists. The error of a create does not tell, so it reads.
func (s stateTable) save(ctx context.Context, name string, value []byte, etag string) error {
	err := s.api.Save(ctx, name, value, etag)
	if err == nil || etag != "" || errors.Is(err, backends.ErrConflict) {
		return err
	}

	if _, found, readErr := s.api.Get(ctx, name); readErr == nil && found != "" {
		return backends.ErrConflict
	}
	return err
}

func (s stateTable) Insert(ctx context.Context, key string, entries []outbox.Entry[payment]) []error {
	errs := make([]error, len(entries))
	for i, entry := range entries {
		value, err := json.Marshal(entry.Row)
		if err == nil {
			err = s.save(ctx, rowName(key, entry.ID), value, "")
		}
		if !errors.Is(err, backends.ErrConflict) { // Only a conflict means that the row exists.
			errs[i] = err
		}
	}
	return errs
}

func (s stateTable) Find(ctx context.Context, key string, ids []string) (map[string]payment, error) {
	var names []string
	for _, id := range ids {
		names = append(names, rowName(key, id))
	}
	values, err := s.api.GetMany(ctx, names)
	if err != nil {
		return nil, err
	}

	found := map[string]payment{}
	for i, id := range ids {
		value, exists := values[names[i]]
		if !exists {
			continue
		}

		var row payment
		if err := json.Unmarshal(value, &row); err != nil {
			return nil, errors.Join(backends.ErrUndecodable, err)
		}
		found[id] = row
	}
	return found, nil
}

func (s stateTable) PendingKeys(ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		values, err := s.api.List(ctx, recordPrefix)
		if err != nil {
			yield("", err)
			return
		}

		for name, value := range values {
			var record tokenRecord
			err := json.Unmarshal(value, &record)
			if (record.Pending || err != nil) && !yield(strings.TrimPrefix(name, recordPrefix), err) {
				return
			}
		}
	}
}

func TestATableWhoseWritesReturnNoToken(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit")
	}

	open := func(*testing.T) stateTable { return stateTable{newFakeStates(100 * time.Microsecond)} }
	kit := sim.ForOutbox(open, outbox.Config{}, func(id string) payment { return payment{Note: id, Cents: len(id)} })
	kit.SecondHandle = func(_ *testing.T, first outbox.Table[payment]) outbox.Table[payment] {
		return stateTable{first.(stateTable).api}
	}
	kit.VirtualTime, kit.Histories = true, 20
	kit.Test(t)
}

// fakeStates is a [stateAPI] in memory.
type fakeStates struct {
	latency time.Duration

	mu     sync.Mutex
	values map[string][]byte // guarded by mu
	etags  map[string]string // guarded by mu
	writes int               // guarded by mu
}

func newFakeStates(latency time.Duration) *fakeStates {
	return &fakeStates{latency: latency, values: map[string][]byte{}, etags: map[string]string{}}
}

// send makes one request, whose effect is apply.
func (f *fakeStates) send(ctx context.Context, apply func() error) error {
	if err := schedule.Sleep(ctx, f.latency); err != nil {
		return err
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	return apply()
}

func (f *fakeStates) Get(ctx context.Context, name string) (value []byte, etag string, err error) {
	err = f.send(ctx, func() error {
		value, etag = f.values[name], f.etags[name]
		return nil
	})
	return value, etag, err
}

func (f *fakeStates) GetMany(ctx context.Context, names []string) (map[string][]byte, error) {
	values := map[string][]byte{}
	err := f.send(ctx, func() error {
		for _, name := range names {
			if value, exists := f.values[name]; exists {
				values[name] = value
			}
		}
		return nil
	})
	return values, err
}

func (f *fakeStates) Save(ctx context.Context, name string, value []byte, etag string) error {
	return f.send(ctx, func() error {
		switch {
		case f.etags[name] == etag:
		case etag == "":
			return errors.New("failed saving state")
		default:
			return backends.ErrConflict
		}

		f.writes++
		f.values[name], f.etags[name] = value, strconv.Itoa(f.writes)
		return nil
	})
}

func (f *fakeStates) List(ctx context.Context, prefix string) (values map[string][]byte, err error) {
	err = f.send(ctx, func() error {
		values = maps.Clone(f.values)
		maps.DeleteFunc(values, func(name string, _ []byte) bool { return !strings.HasPrefix(name, prefix) })
		return nil
	})
	return values, err
}
