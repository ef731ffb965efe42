// Package landed lets a pipeline prove to its fold that a write whose outcome was unknown has happened. It adds no name to
// the API of package fold: see projected/DESIGN.md#order-after-a-lost-reply.
package landed

// Proof returns the IDs of the inputs that next adds to read, in their order, if now shows that the store has gone from read
// to next. If that is in doubt it returns nil. The result is empty, and not nil, for a write that has added no input.
//
// That the IDs are stored proves nothing, because another process may have stored the same inputs in another order.
type Proof[R any, ID comparable, S any] func(env R, read, next, now S) []ID

// Slot is embedded in a FoldWrite, and holds its proof, its [Stepper] and its [Memory].
type Slot[R any, ID comparable, S any] struct {
	proof   Proof[R, ID, S]
	stepper any
	memory  any

	onProvide      OnProvide[R]
	startsFromZero bool
	checksFirst    bool
}

func (s *Slot[R, ID, S]) landedSlot() *Slot[R, ID, S] { return s }

// Holder is a pointer to a FoldWrite.
type Holder[R any, ID comparable, S any] interface {
	landedSlot() *Slot[R, ID, S]
}

// SetProof gives write its proof.
func SetProof[R any, ID comparable, S any](write Holder[R, ID, S], proof Proof[R, ID, S]) {
	write.landedSlot().proof = proof
}

// ProofOf returns the proof of write, or nil if it has none.
func ProofOf[R any, ID comparable, S any](write Holder[R, ID, S]) Proof[R, ID, S] {
	return write.landedSlot().proof
}
