package fold

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/maphash"
)

// Recent is a bounded deduplication window: the IDs and results of a record's latest inputs. Use it
// in a record that would otherwise grow without limit to detect duplicates:
//
//	type Account struct {
//		Cents  int64
//		Recent fold.Recent[string, int64]
//	}
//
//	func book(a Account, e Entry) (Account, int64, bool) {
//		if balance, ok := a.Recent.Find(e.ID); ok {
//			return a, balance, false
//		}
//		a.Cents += e.Cents
//		a.Recent = a.Recent.Add(e.ID, a.Cents, 1000)
//		return a, a.Cents, true
//	}
//
// A duplicate that is older than the window is applied again. The window must therefore cover all
// inputs that a key receives while a client may still retry. If retries may come at any time, keep
// every ID.
//
// Keep the window to at most 1,000 inputs, because it is read and written with the record.
// BenchmarkRecent measures the cost.
//
// A Recent is immutable and safe for concurrent use. The zero value is empty and ready to use. Two
// with the same contents are equal under [reflect.DeepEqual]. It is stored as JSON.
type Recent[ID comparable, O any] struct {
	chains      *chains[ID, O] // Nil if there are none, and never written to.
	first, last ID
	n           int
}

// chains is a hash table of fixed size in two levels, so that a change copies one leaf and the root
// and shares the rest with older values.
type chains[ID comparable, O any] [fan]*leaf[ID, O]

type leaf[ID comparable, O any] [fan]*applied[ID, O]

const fan = 32

// applied is an input that was applied. Those of one chain follow one another from the newest to
// the oldest.
type applied[ID comparable, O any] struct {
	id     ID
	output O
	next   ID // The input that was added after this one, if there is one.
	older  *applied[ID, O]
}

var seed = maphash.MakeSeed()

// place returns where the chain of id is: in which leaf, and where there.
func place[ID comparable](id ID) (i, j int) {
	hash := maphash.Comparable(seed, id)
	return int(hash % fan), int(hash / fan % fan)
}

// toWrite returns the chain of id, to be replaced. It copies the leaf, which older values may
// share.
func (c *chains[ID, O]) toWrite(id ID) **applied[ID, O] {
	i, j := place(id)
	var copied leaf[ID, O]
	if c[i] != nil {
		copied = *c[i]
	}
	c[i] = &copied
	return &copied[j]
}

// Find returns the result of the input with this ID, and whether it is in the window.
func (r Recent[ID, O]) Find(id ID) (output O, ok bool) {
	if r.chains == nil {
		return output, false
	}
	i, j := place(id)
	if r.chains[i] == nil {
		return output, false
	}
	a := r.chains[i][j].find(id)
	if a == nil {
		return output, false
	}
	return a.output, true
}

// find returns the input with this identity in the chain that begins with a, nil if there is none.
func (a *applied[ID, O]) find(id ID) *applied[ID, O] {
	for ; a != nil && a.id != id; a = a.older {
	}
	return a
}

// Add returns r with one more input, evicting the oldest ones beyond window. r is unchanged. If r
// already has the ID, Add returns r.
//
// Add takes nearly constant time for windows of up to a few thousand inputs. It panics if window is
// not positive, or if id is not equal to itself, like NaN.
func (r Recent[ID, O]) Add(id ID, output O, window int) Recent[ID, O] {
	if window < 1 {
		panic(fmt.Sprintf("fold: Recent.Add: a window of %d", window))
	}
	if other := id; other != id {
		panic("fold: Recent.Add: the ID is not equal to itself")
	}
	if _, ok := r.Find(id); ok {
		return r
	}
	var c chains[ID, O]
	if r.n == 0 {
		r.first = id
	} else {
		c = *r.chains
		newest := c.toWrite(r.last)
		linked := **newest
		linked.next = id
		*newest = &linked
	}
	chain := c.toWrite(id)
	*chain = &applied[ID, O]{id: id, output: output, older: *chain}
	r.chains, r.last = &c, id
	for r.n++; r.n > window; r.n-- {
		r.first = c.removeOldest(r.first)
	}
	return r
}

// removeOldest removes the oldest input of all, which is the last of its chain, and returns the
// identity of the next one.
func (c *chains[ID, O]) removeOldest(id ID) (next ID) {
	chain := c.toWrite(id)
	*chain, next = (*chain).withoutOldest()
	if i, _ := place(id); *c[i] == (leaf[ID, O]{}) {
		c[i] = nil // As in a value that never had the input.
	}
	return next
}

func (a *applied[ID, O]) withoutOldest() (rest *applied[ID, O], next ID) {
	if a.older == nil {
		return nil, a.next
	}
	copied := *a
	copied.older, next = a.older.withoutOldest()
	return &copied, next
}

// IDs returns the IDs in the order in which they were added.
func (r Recent[ID, O]) IDs() []ID { return r.stored().IDs }

// storedRecent is a Recent as it is stored. The n-th output belongs to the n-th identity.
type storedRecent[ID comparable, O any] struct {
	IDs     []ID `json:"ids,omitempty"`
	Outputs []O  `json:"outputs,omitempty"`
}

func (r Recent[ID, O]) stored() (s storedRecent[ID, O]) {
	if r.n == 0 {
		return s
	}
	s.IDs, s.Outputs = make([]ID, r.n), make([]O, r.n)
	id := r.first
	for at := range r.n {
		i, j := place(id)
		a := r.chains[i][j].find(id)
		s.IDs[at], s.Outputs[at] = id, a.output
		id = a.next
	}
	return s
}

// ForJSON returns what MarshalJSON encodes, as a value with exported fields. [codec.JSON] uses it
// to reject IDs and results that encoding/json would encode with loss.
//
// [codec.JSON]: https://pkg.go.dev/github.com/goferry/goferry/backends/codec#JSON
func (r Recent[ID, O]) ForJSON() any { return r.stored() }

// MarshalJSON encodes all IDs and results. It implements [json.Marshaler].
func (r Recent[ID, O]) MarshalJSON() ([]byte, error) { return json.Marshal(r.stored()) }

// UnmarshalJSON decodes the output of MarshalJSON, and rejects fields that O does not have. It
// implements [json.Unmarshaler].
func (r *Recent[ID, O]) UnmarshalJSON(text []byte) error {
	var s storedRecent[ID, O]
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&s); err != nil {
		return err
	}
	if len(s.IDs) != len(s.Outputs) {
		return fmt.Errorf("fold: Recent: %d ids and %d outputs", len(s.IDs), len(s.Outputs))
	}
	read, err := s.recent()
	if err == nil {
		*r = read
	}
	return err
}

// recent makes a Recent of what was stored. Nobody else has its chains yet, so they are written in
// place, which is faster than one Add after the other.
func (s storedRecent[ID, O]) recent() (r Recent[ID, O], err error) {
	if len(s.IDs) == 0 {
		return r, nil
	}
	last := len(s.IDs) - 1
	var c chains[ID, O]
	for at, id := range s.IDs {
		i, j := place(id)
		if c[i] == nil {
			c[i] = new(leaf[ID, O])
		}
		if c[i][j].find(id) != nil {
			return r, fmt.Errorf("fold: Recent: the id %d of %d is there twice", at+1, len(s.IDs))
		}
		c[i][j] = &applied[ID, O]{id: id, output: s.Outputs[at], older: c[i][j]}
		if at < last {
			c[i][j].next = s.IDs[at+1]
		}
	}
	return Recent[ID, O]{chains: &c, first: s.IDs[0], last: s.IDs[last], n: len(s.IDs)}, nil
}
