package ferry

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
)

// HotKeys finds the keys that have had the most inputs lately. Use it to find out which key is overloading a
// ferry:
//
//	var hot ferry.HotKeys
//	config.Observer = hot.Observer()
//	...
//	fmt.Println(hot.Hottest(5))
//
// It samples the batches, and takes a fixed amount of memory however many keys there are. It finds a key that
// has many more inputs than the others, but keys with about the same load may come in any order.
//
// The zero value is ready for use, and its methods are safe for concurrent use.
type HotKeys struct {
	mu    sync.Mutex
	total int      // guarded by mu; the number of all inputs counted, halved together with the counts
	hot   []hotKey // guarded by mu; at most maxHotKeys, in no order
}

// hotKey is a key with the estimated number of its inputs.
type hotKey struct {
	key   any
	count int
}

// HotKey is a key with its estimated share of all recent inputs, from 0 to 1.
type HotKey struct {
	Key   any
	Share float64
}

const (
	maxHotKeys     = 32      // the number of keys that are tracked
	hotKeysSample  = 8       // about one batch in so many is counted
	hotKeysHalveAt = 1 << 12 // the total above which all counts are halved
)

// Observer returns an observer that counts the inputs of each key. Use [Observers] to join it to
// others.
func (h *HotKeys) Observer() Observer {
	return Observer{BatchEnded: func(_ context.Context, b Batch, _ error) {
		// Sample at random. Counting exactly every eighth batch could always miss one of several keys that take turns.
		if rand.IntN(hotKeysSample) == 0 {
			h.add(b.Key, b.Size)
		}
	}}
}

// add counts n inputs of key. It uses the Space-Saving algorithm of Metwally, Agrawal and El Abbadi
// (2005), and also halves the counts periodically, so that recent inputs count for more.
func (h *HotKeys) add(key any, n int) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.total += n
	if h.total > hotKeysHalveAt {
		h.halveLocked()
	}

	least := 0
	for i := range h.hot {
		if h.hot[i].key == key {
			h.hot[i].count += n
			return
		}
		if h.hot[i].count < h.hot[least].count {
			least = i
		}
	}

	if len(h.hot) < maxHotKeys {
		h.hot = append(h.hot, hotKey{key, n})
		return
	}

	// The new key replaces the one with the smallest count and takes over that count. The new key may have been
	// counted and evicted before, and this way its count is never too low.
	h.hot[least] = hotKey{key, h.hot[least].count + n}
}

// halveLocked halves all counts. The lock that it needs is h.mu.
func (h *HotKeys) halveLocked() {
	h.total /= 2
	for i := range h.hot {
		h.hot[i].count /= 2
	}
}

// Hottest returns up to n keys, the hottest first. It never returns more than 32.
func (h *HotKeys) Hottest(n int) []HotKey {
	h.mu.Lock()
	defer h.mu.Unlock()

	hottestFirst := func(a, b hotKey) int { return cmp.Compare(b.count, a.count) }
	sorted := slices.SortedFunc(slices.Values(h.hot), hottestFirst)

	var keys []HotKey
	for _, hot := range sorted[:min(max(n, 0), len(sorted))] {
		keys = append(keys, HotKey{Key: hot.key, Share: float64(hot.count) / float64(h.total)})
	}
	return keys
}
