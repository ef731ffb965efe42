package outboxtest

import (
	"fmt"
	"hash/crc32"
	"slices"
)

// link is an input of [Refs].
type link struct {
	ID   string
	Refs []string
	Rule linkRule
}

func (l link) id() string     { return l.ID }
func (l link) refs() []string { return l.Refs }

// linkRule says when a link is rejected.
type linkRule int

const (
	alwaysAccepted linkRule = iota
	needsAllRows            // As a refund needs its payment.
	needsNoRow              // As a capture must not find a cancellation.
)

// chain is the state of [Refs]. Its step changes Digests in place, even ahead of a rejection.
type chain struct {
	Length  int
	Digests []int // It is empty, or has one element.
}

func (c chain) clone() chain { return chain{Length: c.Length, Digests: slices.Clone(c.Digests)} }

// linkRejection has the length of the chain on which a link was rejected, and the digest of what the step saw. It is only text,
// because SubmitInOrder may repeat no more than that.
const linkRejection = "rejected at %d with %d"

// extend is the step of [Refs]. A row has its position in After.Entries, its digest in After.Cents, and the number of rows that
// the step has found in Payment.Cents.
func extend(state chain, input link, earlier func(string) (Receipt, bool)) (chain, Receipt, error) {
	seen := fmt.Append(nil, input.ID, state)
	found := 0

	for _, id := range input.Refs {
		row, exists := earlier(id)
		if row.After.Entries > state.Length {
			panic("the row is newer than the state") // No caller may ever see this.
		}
		if exists {
			found++
		}
		seen = fmt.Append(seen, row, exists)
	}

	digest := int(crc32.ChecksumIEEE(seen) >> 1)
	state.Digests = append(state.Digests[:0], digest)

	if input.Rule == needsAllRows && found < len(input.Refs) || input.Rule == needsNoRow && found > 0 {
		return state, Receipt{}, fmt.Errorf(linkRejection, state.Length, digest)
	}

	state.Length++
	return state, Receipt{Payment: Payment{ID: input.ID, Cents: found}, After: Account{Entries: state.Length, Cents: digest}}, nil
}
