package postings

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"strconv"
	"strings"
	"sync/atomic"
)

// posting is a request. ID is its idempotency key.
type posting struct {
	ID, Account string
	Amount      int64
	To          string `json:",omitempty"` // Makes it a transfer: Amount is negative, and this account is credited.
}

// result is the offset of a posting and the balance after it. It is zero for an overdraft.
type result struct{ Pos, Balance int64 }

// row is a line of the statement.
type row struct {
	posting
	result
}

// values returns the columns of the table statement, and fields the destinations to scan them into.
func (r *row) values() []any { return []any{r.Account, r.Pos, r.ID, r.Amount, r.Balance} }
func (r *row) fields() []any { return []any{&r.Account, &r.Pos, &r.ID, &r.Amount, &r.Balance} }

const (
	opening      = 1_000_000_000
	firstAccount = 10_000_000
)

func account(n int) string { return strconv.Itoa(firstAccount + n) }

// decide is the business rule of the baselines. heads has the next offset and the balance of each
// account, and seen the stored results by account and ID. It returns the rows to insert.
func decide(batch []*row, heads map[string]result, seen map[[2]string]result) (added []row) {
	for _, r := range batch {
		id, head := [2]string{r.Account, r.ID}, heads[r.Account]
		var duplicate bool
		if r.result, duplicate = seen[id]; !duplicate && head.Balance+r.Amount >= 0 {
			r.result = result{head.Pos, head.Balance + r.Amount}
			seen[id], heads[r.Account], added = r.result, result{r.Pos + 1, r.Balance}, append(added, *r)
		}
	}
	return added
}

// checksum summarizes a set of rows in constant memory.
type checksum struct{ rows, sum atomic.Uint64 }

var hashSeed = maphash.MakeSeed()

// creditPrefix starts the ID of a transfer's credit, as it does that of any message.
const creditPrefix = "goferry:"

// add counts a transfer once, and expects both of its rows. The caller of a transfer does not learn
// the ID, offset or balance of the credit.
func (c *checksum) add(r row) {
	credit := func(account string, amount int64) uint64 {
		return maphash.Comparable(hashSeed, posting{Account: account, Amount: amount})
	}
	if strings.HasPrefix(r.ID, creditPrefix) {
		c.sum.Add(credit(r.Account, r.Amount))
		return
	}
	if r.To != "" {
		c.sum.Add(credit(r.To, -r.Amount))
	}
	r.To = ""
	c.rows.Add(1)
	c.sum.Add(maphash.Comparable(hashSeed, r))
}

var errStatement = errors.New("the statement is wrong")

// verify checks that each statement has exactly the acknowledged rows, with correct running balances.
func (r run) verify(ctx context.Context) error {
	for data, want := range r.acked {
		var got checksum
		var last row
		unbalanced := 0
		err := r.statement(ctx, data, func(next row) {
			if next.Account != last.Account {
				last = row{}
			}
			if next.Balance != last.Balance+next.Amount {
				unbalanced++
			}
			got.add(next)
			last = next
		})
		if err != nil {
			return err
		}
		if unbalanced > 0 || got.sum.Load() != want.sum.Load() {
			return fmt.Errorf("%s: %w: %d rows for %d acknowledged postings, %d with a wrong balance", data, errStatement, got.rows.Load(), want.rows.Load(), unbalanced)
		}
	}
	return nil
}
