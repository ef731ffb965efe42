package postgres

import (
	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/internal/base/hint"
)

// checkWitnessesSQL finds the commits that depend on data which a failover or restore may have lost. A commit names
// such data by a [hint.Witness], a fence that was read together with the data. That fence must be from the database's
// current history, that is, from this run of the server and this copy of the tables.
//
// The statement takes two arrays with one element per witness: the number of its operation, and its fence. It returns
// the array positions of the fences from another history. It also stores the numbers of their operations in the
// transaction-local setting goferry.refuted, which [notRefuted] reads.
//
// XOR with [salt] turns a fence of this history into a number that the sequence has issued. It turns any other fence
// into a random number of 62 bits, which is almost certainly greater than the sequence's next value.
const checkWitnessesSQL = `
SELECT array_agg(i), set_config('goferry.refuted', coalesce(string_agg(n::text, ','), ''), true) IS NULL
FROM unnest($1::bigint[], $2::bigint[]) WITH ORDINALITY AS witness (n, fence, i)
WHERE fence # SALT > (SELECT nextval('SCHEMA.fence'))`

// notRefuted is an SQL condition: checkWitnessesSQL has not found a witness of operation n to be from another history.
// The setting goferry.refuted is missing or empty in a transaction that has checked no witnesses.
const notRefuted = `n <> ALL (string_to_array(coalesce(current_setting('goferry.refuted', true), ''), ',')::bigint[])`

// checkWitnesses returns the statement that must precede the commits of ops in their transaction, or
// none if they have no witnesses.
func (d *DB) checkWitnesses(ops []*logOp) []statement {
	var witnesses []*hint.Witness
	var numbers, fences []int64
	for i, op := range ops {
		for _, w := range op.hints.Witnesses {
			witnesses = append(witnesses, w)
			numbers = append(numbers, int64(i+1))
			fences = append(fences, int64(w.Fence()))
		}
	}
	if len(witnesses) == 0 {
		return nil
	}

	refute := func(rows pgx.Rows) error {
		var positions []int64
		if err := rows.Scan(&positions, nil); err != nil {
			return err
		}
		for _, i := range positions {
			witnesses[i-1].Refute()
		}
		return nil
	}
	return []statement{{d.sql.checkWitnesses, []any{numbers, fences}, refute}}
}
