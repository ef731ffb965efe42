package recipes

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim/servicesim"
)

// A form that is sent twice, with the same ID or another, leaves the address with its user. The program has two
// kinds of unique values.
func TestASecondSignUpKeepsTheAddress(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		ctx := t.Context()

		for _, kind := range []string{"buyers", "sellers"} {
			owners := defineAddresses(kind + "-addresses")
			addresses, users := open(t, db, owners), open(t, db, defineUsers(kind, kind+"-addresses"))

			for _, id := range []string{"form-1", "form-1", "form-2"} {
				assert.Must(t, setAddress(ctx, users, "ann", id, "a@example.com"))
				assert.Must(t, settle(t, users))
				assert.ErrorIs(t, setAddress(ctx, users, "bob", id, "A@example.com"), errTaken)
			}

			assert.Must(t, errors.Join(users.Close(ctx), addresses.Close(ctx)))
			addresses, users = open(t, db, rebuilt(owners)), open(t, db, rebuilt(defineUsers(kind, kind+"-addresses")))

			assert.ErrorIs(t, setAddress(ctx, users, "bob", "form-3", "a@example.com"), errTaken)
			assert.Equal(t, stateOf(t, users, "ann"), user{Address: "a@example.com"})
			assert.Equal(t, stateOf(t, users, "bob"), user{})

			// Giving the address up frees it, and a late retry of the sign-up does not take it back.
			assert.Must(t, errors.Join(setAddress(ctx, users, "ann", "leave", ""), settle(t, users)))
			assert.Must(t, setAddress(ctx, users, "bob", "form-4", "a@example.com"))
			assert.Must(t, errors.Join(setAddress(ctx, users, "ann", "form-1", "a@example.com"), settle(t, users)))
			assert.Equal(t, stateOf(t, users, "ann"), user{})
			assert.Equal(t, stateOf(t, addresses, "a@example.com"), "bob")
		}
	})
}

// The second form arrives while the first still waits for its claim.
func TestASignUpDuringAClaimIsRejected(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		users := open(t, db, defineUsers("users", "addresses"))

		first := make(chan error)
		go func() { first <- setAddress(t.Context(), users, "ann", "form-1", "a@example.com") }()
		synctest.Wait()
		assert.ErrorIs(t, setAddress(t.Context(), users, "ann", "form-2", "a@example.com"), errBusy)

		open(t, db, defineAddresses("addresses"))
		assert.Must(t, <-first)
		assert.ErrorIs(t, setAddress(t.Context(), users, "bob", "form-3", "a@example.com"), errTaken)
	})
}

func TestClaimingTheAddressesThatUsersAlreadyHave(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		ctx := t.Context()

		// The previous build has confirmed every address, including a duplicate.
		confirm := func(u user, address string) ([]addressChange, error) {
			return []addressChange{{confirmed, u.Address, address}}, nil
		}
		definition := goferry.Define("users", confirm, evolveUser)
		previous := open(t, db, definition)
		assert.Must(t, errors.Join(setAddress(ctx, previous, "ann", "1", "X"), setAddress(ctx, previous, "eve", "1", "x")))
		assert.Must(t, previous.Close(ctx))

		addresses := open(t, db, defineAddresses("addresses"))
		assert.Must(t, assert.Err(addresses.Submit(ctx, addressKey("X"), "import-ann", claim{User: "ann"})))
		assert.ErrorIs(t, assert.Err(addresses.Submit(ctx, addressKey("x"), "import-eve", claim{User: "eve"})), errTaken)

		empty := func(goferry.Entry[addressChange]) []goferry.Send[claim, addressChange] { return nil }
		definition.Views = append(definition.Views, goferry.Route("claims", "addresses", empty).Since(time.Now()))
		assert.Must(t, open(t, db, definition).Close(ctx))

		users := open(t, db, defineUsers("users", "addresses"))
		assert.ErrorIs(t, setAddress(ctx, users, "bob", "1", "x"), errTaken)

		// Removing the duplicate leaves the address with its owner.
		assert.Must(t, errors.Join(setAddress(ctx, users, "eve", "2", "y"), settle(t, users)))
		assert.Equal(t, stateOf(t, addresses, "x"), "ann")

		// Another spelling keeps the address, and giving it up releases it.
		assert.Must(t, errors.Join(setAddress(ctx, users, "ann", "2", "x"), settle(t, users)))
		assert.Equal(t, stateOf(t, addresses, "x"), "ann")
		assert.Must(t, errors.Join(setAddress(ctx, users, "ann", "3", ""), settle(t, users)))
		assert.Equal(t, stateOf(t, addresses, "x"), "")
	})
}

func TestErasingAReleasedAddress(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		ctx := t.Context()

		owners := defineAddresses("addresses")
		owners.Retention = goferry.Retention{Entries: 10 * time.Minute, IDs: 20 * time.Minute}
		owners.Finished = func(owner string) bool { return owner == "" }
		addresses, users := open(t, db, owners), open(t, db, defineUsers("users", "addresses"))

		for _, address := range []string{"expired", "deleted", "kept"} {
			assert.Must(t, errors.Join(setAddress(ctx, users, "ann", address, address), settle(t, users)))
		}

		// This is the mistake that the manual warns of, and its remedy.
		assert.Must(t, addresses.Delete(ctx, "deleted"))
		assert.ErrorIs(t, setAddress(ctx, users, "bob", "1", "deleted"), errTaken)
		assert.Must(t, assert.Err(addresses.Submit(ctx, "deleted", "reopen", claim{Release: true})))
		assert.Must(t, setAddress(ctx, users, "bob", "2", "deleted"))

		time.Sleep(3 * time.Hour)
		keys, err := addresses.ListKeys(ctx, "", "", 9)
		assert.Must(t, err)
		assert.EqualSlices(t, keys, []string{"deleted", "kept"})

		assert.ErrorIs(t, setAddress(ctx, users, "eve", "1", "kept"), errTaken)
		assert.Must(t, setAddress(ctx, users, "eve", "2", "expired"))
	})
}

func TestAddressesStayUniqueUnderFaults(t *testing.T) {
	t.Parallel()
	addresses := servicesim.For(defineAddresses("addresses"), nil)
	users := servicesim.For(defineUsers("users", "addresses"), rapid.SampledFrom([]string{"x", "X", "y", ""}))

	users.Invariant = func(o servicesim.Outcome) error {
		states, owners := users.States(o), addresses.States(o)

		for name, u := range states {
			if u.Claiming || u.Address != "" && owners[addressKey(u.Address)] != name {
				return fmt.Errorf("user %s is %+v, but the owners are %v", name, u, owners)
			}
		}
		for address, owner := range owners {
			if owner != "" && addressKey(states[owner].Address) != address {
				return fmt.Errorf("%s is still claimed for %s", address, owner)
			}
		}

		return nil
	}

	servicesim.Check(t, users, addresses)
}

// writeMember is the view that the manual warns of: its table has a UNIQUE column.
func writeMember(ctx context.Context, tx *sqlite.Tx, entries []goferry.Entry[addressChange]) error {
	const upsert = "INSERT INTO member VALUES (?, ?) ON CONFLICT (name) DO UPDATE SET address = excluded.address"

	for _, entry := range entries {
		for _, change := range entry.Events {
			if change.Step != confirmed {
				continue
			}
			if _, err := tx.Exec(ctx, upsert, entry.Key, change.New); err != nil {
				return err
			}
		}
	}

	return nil
}

func TestARebuildHasNoOrderAcrossKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const (
			owners  = "SELECT group_concat(address || '=' || name ORDER BY address) FROM owner"
			members = "SELECT group_concat(address || '=' || name ORDER BY address) FROM member"
		)

		ctx := t.Context()
		db, tables := openShared(t, ownerTable, "CREATE TABLE member (name text PRIMARY KEY, address text UNIQUE)")

		build := func(view string) (*goferry.Service[string, claim, string], *userService) {
			addresses, users := defineAddresses("addresses"), defineUsers("users", "addresses")
			addresses.Views = append(addresses.Views, goferry.TxView(view, writeOwner))
			users.Views = append(users.Views, goferry.TxView(view, writeMember))

			return open(t, db, addresses), open(t, db, users)
		}

		// Ann and Bob swap their addresses by way of a third, so the index is never violated.
		addresses, users := build("first")
		for id, change := range [][2]string{{"ann", "x"}, {"bob", "y"}, {"ann", "z"}, {"bob", "x"}, {"ann", "y"}} {
			assert.Must(t, errors.Join(setAddress(ctx, users, change[0], fmt.Sprint(id), change[1]), settle(t, users)))
		}
		assert.Equal(t, query(t, tables, members), "x=bob,y=ann")
		assert.Must(t, errors.Join(users.Close(ctx), addresses.Close(ctx)))

		// Whichever user is rebuilt first ends with the address that the other needs first.
		exec(t, tables, "DELETE FROM owner", "DELETE FROM member")
		addresses, users = build("second")
		assert.Must(t, settle(t, addresses))
		assert.Equal(t, query(t, tables, owners), "x=bob,y=ann")
		assert.ErrorIs(t, settle(t, users), context.DeadlineExceeded)

		// Without the constraint, the blocked key continues by itself.
		exec(t, tables, "ALTER TABLE member RENAME TO old", "CREATE TABLE member (name text PRIMARY KEY, address text)", "INSERT INTO member SELECT * FROM old")
		assert.Must(t, users.WaitIdle(ctx))
		assert.Equal(t, query(t, tables, members), "x=bob,y=ann")

		// A rejected claim leaves the row of an address, and a deletion removes it.
		assert.ErrorIs(t, setAddress(ctx, users, "eve", "1", "x"), errTaken)
		assert.Must(t, errors.Join(addresses.Delete(ctx, "y"), settle(t, addresses)))
		assert.Equal(t, query(t, tables, owners), "x=bob")
	})
}
