package recipes

import (
	"context"
	"slices"
	"strings"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sqlite"
)

const (
	errTaken = goferry.Rejection("the address belongs to another user")
	errBusy  = goferry.Rejection("a change of address is in progress")
)

// claim reserves or releases an address for a user.
type claim struct {
	User    string
	Release bool
}

// defineAddresses returns a service with one key per address. Its state and its event are the owner, or "".
//
// Do not Delete the key of an address. A deleted key rejects routed commands, so nobody could claim it until you submit a
// release to it directly. To remove the keys of released addresses, set Retention with IDs, and let Finished return true
// for an address without an owner. The address also stays in the log of its user until you trim or delete that log.
func defineAddresses(name string) goferry.Definition[string, claim, string] {
	return goferry.Define(name, decideClaim, func(_, owner string) string { return owner })
}

func decideClaim(owner string, c claim) ([]string, error) {
	switch {
	case owner != "" && owner != c.User:
		return nil, errTaken
	case c.Release:
		return []string{""}, nil
	}

	return []string{c.User}, nil
}

// user has an address only once its claim was accepted.
type user struct {
	Address  string
	Claiming bool
}

// addressChange is the event of a user.
type addressChange struct {
	Step     changeStep
	Old, New string
}

type changeStep string

const (
	requested changeStep = "requested"
	confirmed changeStep = "confirmed"
	declined  changeStep = "declined"
)

// userService has one key per user. Its command is the wanted address, or "" to give up the current one.
type userService = goferry.Service[user, string, addressChange]

// defineUsers returns a service that claims its values from the service with the name addresses.
//
// Open both services in the same process, on the same DB value. The route finishes its work after a crash, and a form that
// is sent twice claims once. Give up a user's address before you Delete the user, or it stays claimed.
//
// # Existing users
//
// If you already have users, claim their addresses before you allow new sign-ups. Where two users have the same address,
// the second gets errTaken. Give that user another address. Do not change the first user's instead, because that would
// release the address while the second still uses it.
//
//   - If the users come from another system, call setAddress for each.
//   - If their states already have the addresses, setAddress would change nothing. Stop all changes of addresses, and
//     submit claim{User: name} directly to the addressKey of each. Then add the route as docs/service/deploying.md says, and
//     deploy the users' new decide no earlier than the route's rule. A request that is committed without the rule never
//     gets a reply, so that user's later requests would all be rejected.
func defineUsers(name, addresses string) goferry.Definition[user, string, addressChange] {
	users := goferry.Define(name, decideAddress, evolveUser)
	users.Views = append(users.Views, goferry.Route("claims", addresses, claimsOf))

	return users
}

// addressKey returns the key under which an address is claimed. Addresses with the same key count as equal.
//
// Keys appear in logs and errors, so in production return a keyed hash of a personal value.
func addressKey(address string) string { return strings.ToLower(address) }

func decideAddress(u user, address string) ([]addressChange, error) {
	switch {
	case u.Claiming:
		return nil, errBusy
	case addressKey(address) == addressKey(u.Address):
		return nil, nil
	case address == "":
		return []addressChange{{confirmed, u.Address, ""}}, nil
	}

	return []addressChange{{requested, u.Address, address}}, nil
}

func evolveUser(u user, change addressChange) user {
	u.Claiming = change.Step == requested
	if change.Step == confirmed {
		u.Address = change.New
	}

	return u
}

func claimsOf(entry goferry.Entry[addressChange]) []goferry.Send[claim, addressChange] {
	var sends []goferry.Send[claim, addressChange]

	for _, change := range entry.Events {
		switch {
		case change.Step == requested:
			sends = append(sends, goferry.Send[claim, addressChange]{
				To:         addressKey(change.New),
				Command:    claim{User: entry.Key},
				IfAccepted: []addressChange{{confirmed, change.Old, change.New}},
				IfRejected: []addressChange{{declined, change.Old, change.New}},
			})
		case change.Step == confirmed && change.Old != "":
			sends = append(sends, goferry.Send[claim, addressChange]{
				To:      addressKey(change.Old),
				Command: claim{User: entry.Key, Release: true},
			})
		}
	}

	return sends
}

// setAddress submits the change and waits for its result. The old address is released shortly afterwards.
//
// errTaken and errBusy are final for requestID. After any other error, call it again with the same requestID.
func setAddress(ctx context.Context, users *userService, name, requestID, address string) error {
	result, err := users.Submit(ctx, name, requestID, address)
	if err != nil || len(result.Events) == 0 || result.Events[0].Step != requested {
		return err
	}

	// The user accepts no command while it is claiming, so its next event is the reply.
	for entry, err := range users.Follow(ctx, name, result.Offset+1) {
		switch {
		case err != nil:
			return err
		case len(entry.Events) == 0:
			continue
		case entry.Events[0].Step == declined:
			return errTaken
		}

		break
	}

	return nil
}

const ownerTable = "CREATE TABLE owner (address text PRIMARY KEY, name text NOT NULL)"

// writeOwner is a TxView of the addresses. Each key writes only its own row, so the order of keys does not matter.
//
// If the service has Retention, an owner's claim may have been trimmed, so build the table from the states instead: see
// docs/service/retention.md.
func writeOwner(ctx context.Context, tx *sqlite.Tx, entries []goferry.Entry[string]) error {
	const upsert = "INSERT INTO owner VALUES (?, ?) ON CONFLICT (address) DO UPDATE SET name = excluded.name"

	for _, entry := range entries {
		var err error

		switch {
		case entry.Deleted, slices.Contains(entry.Events, ""):
			_, err = tx.Exec(ctx, "DELETE FROM owner WHERE address = ?", entry.Key)
		case len(entry.Events) > 0:
			_, err = tx.Exec(ctx, upsert, entry.Key, entry.Events[0])
		}

		if err != nil {
			return err
		}
	}

	return nil
}
