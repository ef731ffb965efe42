package operator

// A closing process uses the stall to pass a key to another one: see internal/service/DESIGN.md#ownership. These texts
// are stored.
const (
	// Offered is the stall of a key that any process may deliver at once.
	Offered = "(no failure) a closing process offers the key to the others"
	// Taken replaces Offered until the checkpoint advances, because only that can clear a stall.
	Taken = "(no failure) a process has taken the key over"
)

// IsOffer reports whether stall is [Offered] or [Taken], and so does not mean that an entry has failed.
func IsOffer(stall string) bool { return stall == Offered || stall == Taken }
