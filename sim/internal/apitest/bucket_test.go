package apitest_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/goferry/goferry/backends"
)

var errNotFound = errors.New("not found")

// bucket is a small key-value store with revisions. Keys have two parts, a folder and a name.
type bucket struct {
	// send makes one request, whose effect is apply.
	send func(ctx context.Context, apply func()) error

	mu      sync.Mutex
	folders map[string]map[string]item // guarded by mu
}

type item struct {
	value    string
	revision int
}

func newBucket() *bucket {
	return &bucket{send: sendUnlessEnded, folders: map[string]map[string]item{}}
}

// handle returns another bucket with the same items. send must apply its requests through b.request, which has the lock.
func (b *bucket) handle(send func(ctx context.Context, apply func()) error) *bucket {
	return &bucket{send: send, folders: b.folders}
}

func sendUnlessEnded(ctx context.Context, apply func()) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	apply()
	return nil
}

func (b *bucket) request(ctx context.Context, apply func()) error {
	err := b.send(ctx, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		apply()
	})
	if err != nil {
		return &backends.Error{Op: "request", Class: backends.ErrUnknown, Err: err}
	}
	return nil
}

func (b *bucket) Get(ctx context.Context, folder, name string) (item, error) {
	var found item
	if err := b.request(ctx, func() { found = b.folders[folder][name] }); err != nil {
		return item{}, err
	}
	if found.revision == 0 {
		return item{}, errNotFound
	}
	return found, nil
}

// Update stores value at the next revision. It fails with a conflict unless the item has this revision.
func (b *bucket) Update(ctx context.Context, folder, name, value string, revision int) error {
	var conflict error
	err := b.request(ctx, func() {
		if b.folders[folder][name].revision != revision {
			conflict = &backends.Error{Op: "update", Class: backends.ErrConflict}
			return
		}
		if b.folders[folder] == nil {
			b.folders[folder] = map[string]item{}
		}
		b.folders[folder][name] = item{value, revision + 1}
	})
	if err != nil {
		return err
	}
	return conflict
}

// Create fails with a conflict if the item exists.
func (b *bucket) Create(ctx context.Context, folder, name, value string) error {
	return b.Update(ctx, folder, name, value, 0)
}

func (b *bucket) List(ctx context.Context, folder string) (map[string]item, error) {
	var items map[string]item
	if err := b.request(ctx, func() { items = maps.Clone(b.folders[folder]) }); err != nil {
		return nil, err
	}
	return items, nil
}

func (b *bucket) Names(ctx context.Context, folder string) ([]string, error) {
	items, err := b.List(ctx, folder)
	return slices.Sorted(maps.Keys(items)), err
}

// Sizes returns the number of items in each folder that begins with prefix, by the rest of its name.
func (b *bucket) Sizes(ctx context.Context, prefix string) (map[string]int, error) {
	sizes := map[string]int{}
	err := b.request(ctx, func() {
		for folder, items := range b.folders {
			if strings.HasPrefix(folder, prefix) {
				sizes[folder[len(prefix):]] = len(items)
			}
		}
	})
	return sizes, err
}
