package fold

// bitSet is a set of indexes into a batch. It needs no allocation for a batch of the default size. Do not add to a copy.
type bitSet struct {
	first [4]uint64
	rest  []uint64
}

func (s *bitSet) add(i int) {
	word, bit := i/64, uint64(1)<<(i%64)
	if word < len(s.first) {
		s.first[word] |= bit
		return
	}

	word -= len(s.first)
	for len(s.rest) <= word {
		s.rest = append(s.rest, 0)
	}
	s.rest[word] |= bit
}

func (s *bitSet) has(i int) bool {
	word, bit := i/64, uint64(1)<<(i%64)
	if word < len(s.first) {
		return s.first[word]&bit != 0
	}

	word -= len(s.first)
	return word < len(s.rest) && s.rest[word]&bit != 0
}
