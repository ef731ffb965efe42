package landed

// SetStartsFromZero notes whether write is known to give a key without a record the zero state.
func SetStartsFromZero[R any, ID comparable, S any](write Holder[R, ID, S], known bool) {
	write.landedSlot().startsFromZero = known
}

// StartsFromZero returns that note. It is false for a fold that a program has built itself.
func StartsFromZero[R any, ID comparable, S any](write Holder[R, ID, S]) bool {
	return write.landedSlot().startsFromZero
}
