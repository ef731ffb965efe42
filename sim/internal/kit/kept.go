package kit

import (
	"context"
	"encoding/json"
	"fmt"
	"runtime/debug"
)

// KeptRounds is how often a check of [Kept] results writes. A store such as bbolt uses a page again only after a few writes.
const KeptRounds = 8

// Kept holds results that a store has returned, to see whether later calls change them. The zero value is empty.
type Kept struct{ results []keptResult }

type keptResult struct {
	what       string
	text       func() string
	asReturned string
}

// Add holds a result. text must describe it again each time, in a string that shares no memory with it.
func (k *Kept) Add(what string, text func() string) {
	k.results = append(k.results, keptResult{what, text, readSafely(text)})
}

// Changed names the first result that is no longer as it was returned, or returns "".
func (k *Kept) Changed() (what string) {
	for _, r := range k.results {
		if readSafely(r.text) != r.asReturned {
			return r.what
		}
	}
	return ""
}

// readSafely survives a result that can no longer be decoded, or whose memory a store has unmapped.
func readSafely(text func() string) (result string) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if recover() != nil {
			result = "unreadable"
		}
	}()
	return text()
}

// KeepsResults holds what the user's functions return, and passes none of it on, while it uses the store for two keys. It comes
// before the other parts, which would blame something else for a record that changes. It leaves errors and panics to them, and
// also a step or a missing that changes its own record.
func KeepsResults(t T) {
	t.Helper()
	t.Run(Stays.Name, func(t T, store *Store) {
		k := &keeping{ctx: t.Context(), store: store}
		keys := []any{store.NewKey(), store.NewKey()}

		_ = contained(func() *Violation {
			for n := range KeptRounds {
				if !k.round(keys[n%2], n) {
					break
				}
			}
			return nil
		})
		if k.broken != nil {
			t.Broken(k.broken)
		}
	})
}

// keeping is the state of [KeepsResults].
type keeping struct {
	ctx    context.Context
	store  *Store
	kept   Kept
	broken *Violation
}

// round commits and projects the n-th input, and reports whether that has succeeded.
func (k *keeping) round(key any, n int) bool {
	store := k.store.lookingUp(KeptRounds)
	read, err := store.Read(k.ctx, key)
	if err != nil || !k.unchanged("a read") {
		return false
	}

	next, _ := store.Step(read, key, n)
	if k.kept.Changed() != "" {
		return false
	}

	stored, err := store.Write(k.ctx, key, read, next)
	if err != nil || !k.unchanged("a commit") {
		return false
	}
	k.addRecord("a commit", stored)
	k.addReads(store, key)
	if !k.unchanged("a read") {
		return false
	}

	if store.Rows != nil && !k.addMissing(store, key) {
		return false
	}

	_, err = store.Resume(Direct, never, k.ctx, key)
	return err == nil && k.unchanged("a projection")
}

// addReads holds the result of each function that reads.
func (k *keeping) addReads(store *Store, key any) {
	record, err := store.Read(k.ctx, key)
	if err != nil {
		return
	}
	k.addRecord("a read", record)

	if store.ReadWithoutIDs != nil && !store.Viewless {
		if record, err := store.ReadWithoutIDs(k.ctx, key); err == nil {
			k.addRecord("Read", record)
		}
	}

	if keys, err := collect(store.PendingKeys(k.ctx)); err == nil {
		k.kept.Add("a key that PendingKeys had yielded", func() string { return fmt.Sprint(keys) })
	}
}

// addMissing holds the result of missing, and reports whether that has left the records alone.
func (k *keeping) addMissing(store *Store, key any) bool {
	record, err := store.Read(k.ctx, key)
	if err != nil || !store.Pending(record) {
		return err == nil
	}

	before := store.Want(record)
	ids, err := store.Rows.MissingAsReturned(k.ctx, key, record)
	if err != nil || !same(before, store.Want(record)) {
		return false
	}

	k.kept.Add("the slice that missing had returned", func() string { return fmt.Sprint(ids) })
	return k.unchanged("missing")
}

// addRecord compares what JSON shows, because an unexported field may refer to a client or a cache, which may change.
func (k *keeping) addRecord(origin string, record any) {
	k.kept.Add("the record that "+origin+" had returned", func() string {
		exported, _ := json.Marshal(record) // A record need not have such an encoding.
		return fmt.Sprintf("%q %v %s", k.store.Log(record), k.store.Pending(record), exported)
	})
}

func (k *keeping) unchanged(call string) bool {
	what := k.kept.Changed()
	if what != "" {
		k.broken = broke(Stays, "%s was changed later by %s", what, call)
	}
	return what == ""
}
