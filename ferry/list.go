package ferry

import (
	"time"
)

// list is an intrusive doubly linked list: its nodes are fields of the values. So adding a value needs no
// allocation, and removing one from the middle needs no search. The zero value is an empty list.
type list[T any] struct {
	head, tail *node[T]
	len        int
}

// node links a value into at most one list at a time.
type node[T any] struct {
	prev, next *node[T]
	value      T
	since      time.Duration // a time by the ferry's clock, whose meaning is given at the field that holds the node
}

func (l *list[T]) pushBack(n *node[T]) {
	n.prev = l.tail
	n.next = nil
	if l.tail == nil {
		l.head = n
	} else {
		l.tail.next = n
	}

	l.tail = n
	l.len++
}

func (l *list[T]) pushFront(n *node[T]) {
	n.prev = nil
	n.next = l.head
	if l.head == nil {
		l.tail = n
	} else {
		l.head.prev = n
	}

	l.head = n
	l.len++
}

// insertBefore links n in front of next, which must be in l.
func (l *list[T]) insertBefore(n, next *node[T]) {
	if next == l.head {
		l.pushFront(n)
		return
	}

	n.prev = next.prev
	n.next = next
	next.prev.next = n
	next.prev = n
	l.len++
}

// remove unlinks n, which must be in l.
func (l *list[T]) remove(n *node[T]) {
	if n.prev == nil {
		l.head = n.next
	} else {
		n.prev.next = n.next
	}
	if n.next == nil {
		l.tail = n.prev
	} else {
		n.next.prev = n.prev
	}

	n.prev = nil
	n.next = nil
	l.len--
}

// popFront removes and returns the first value. l must not be empty.
func (l *list[T]) popFront() T {
	n := l.head
	l.remove(n)
	return n.value
}

// all yields the values in order. The loop body may remove the current value, but no other.
func (l *list[T]) all(yield func(T) bool) {
	for n := l.head; n != nil; {
		next := n.next
		if !yield(n.value) {
			return
		}
		n = next
	}
}
