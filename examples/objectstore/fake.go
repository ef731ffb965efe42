package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"
)

const pageSize = 100

// fakeBucket is a bucket in memory. Its ETags are hashes of the content, so equal content has equal ETags.
type fakeBucket struct {
	mu      sync.Mutex
	objects map[string]object
	names   []string // sorted
}

type object struct {
	body []byte
	etag string
}

func newFakeBucket() *fakeBucket { return &fakeBucket{objects: map[string]object{}} }

func (b *fakeBucket) Get(_ context.Context, name string) ([]byte, string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.objects[name].body, b.objects[name].etag, nil
}

func (b *fakeBucket) Put(_ context.Context, name string, body []byte, ifMatch string) (string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.objects[name].etag != ifMatch {
		return "", errPrecondition
	}
	if i, exists := slices.BinarySearch(b.names, name); !exists {
		b.names = slices.Insert(b.names, i, name)
	}
	b.objects[name] = object{body, fmt.Sprintf("%x", sha256.Sum256(body))}
	return b.objects[name].etag, nil
}

func (b *fakeBucket) List(_ context.Context, prefix, startAfter string) ([]listed, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	var page []listed
	first, _ := slices.BinarySearch(b.names, max(prefix, startAfter+"\x00"))
	for _, name := range b.names[first:] {
		if len(page) == pageSize || !strings.HasPrefix(name, prefix) {
			break
		}
		page = append(page, listed{name, b.objects[name].etag})
	}
	return page, nil
}
