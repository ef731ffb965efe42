package outbox

import (
	"hash/maphash"
	"strings"
)

// entryList is an immutable list of entries with different IDs. Its zero value is empty.
//
// A step adds an entry for each input, and must leave the list that it was given as it is. Most batches are small, so this
// is a tree that grows with the list, and not a fold.Recent, which copies two arrays for every entry.
type entryList[Row any] struct {
	root *entryNode[Row]
	len  int
}

// entryNode is a node of a digital search tree: each digit of an ID's hash selects a child, until a node has that ID.
type entryNode[Row any] struct {
	entry    Entry[Row]
	index    int // in the list
	children [fanout]*entryNode[Row]
}

const fanout = 4

var idSeed = maphash.MakeSeed()

// find returns the row of the entry with this ID.
func (l entryList[Row]) find(id string) (row Row, found bool) {
	hash := maphash.String(idSeed, id)
	for n := l.root; n != nil; hash /= fanout {
		if n.entry.ID == id {
			return n.entry.Row, true
		}
		n = n.children[hash%fanout]
	}
	return row, false
}

// with returns l with one more entry, unless it has that ID. It copies the ID, because a record may outlive its callers.
func (l entryList[Row]) with(id string, row Row) entryList[Row] {
	if _, found := l.find(id); found {
		return l
	}

	// Other lists may share the nodes on the way to the new one, so those are copied.
	link := &l.root
	for hash := maphash.String(idSeed, id); *link != nil; hash /= fanout {
		copied := **link
		*link = &copied
		link = &copied.children[hash%fanout]
	}

	*link = &entryNode[Row]{entry: Entry[Row]{ID: strings.Clone(id), Row: row}, index: l.len}
	l.len++
	return l
}

// entries returns all entries, the oldest first.
func (l entryList[Row]) entries() []Entry[Row] {
	entries := make([]Entry[Row], l.len)
	l.root.copyTo(entries)
	return entries
}

func (n *entryNode[Row]) copyTo(entries []Entry[Row]) {
	if n == nil {
		return
	}

	entries[n.index] = n.entry
	for _, child := range n.children {
		child.copyTo(entries)
	}
}

// ids returns the IDs of all entries, the oldest first.
func (l entryList[Row]) ids() []string { return idsOf(l.entries()) }
