package stepcheck_test

import (
	"context"
	"encoding/json"
	"flag"
	"maps"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/landed"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/stepcheck"
)

// Without the proof, only a rejection between two changes is reordered. A hundred histories miss that for a third of the seeds,
// so this test plays more. It is not parallel, because that takes a flag.
func TestOrderAfterALostReply_ARetryThatReordersItsBatchIsReported(t *testing.T) {
	checks := flag.Lookup("rapid.checks").Value
	before := checks.String()
	assert.Must(t, checks.Set("2000"))
	defer func() { assert.NoError(t, checks.Set(before)) }()

	s := turnstile()
	s.Table = outbox.InMemory[int]() // On the default table, most retries resend the commit and do not run the steps.

	type record = outbox.Record[int, int]
	landed.SetProof(&s.Write.Fold, func(outbox.Table[int], record, record, record) []string { return nil })

	mustFail(t, s, `applied in its order.*a retry has applied i\d+ after a later input of its batch`)
}

func TestAFoldOfTheUsersOwnNeedNotKeepTheOrder(t *testing.T) {
	t.Parallel()
	s := turnstile()

	f := s.Write.Fold
	s.Write.Fold = fold.New[error](f.ID, f.Read, f.Step, f.Write, f.Retry).For(f.ReadFor)
	s.Check(t, t)
}

// zonedTable returns times in a zone of its own, as a column of timestamptz does.
type zonedTable struct{ outbox.Table[time.Time] }

var earlyInUTC = regexp.MustCompile(`T00:00:(\d\d)Z`)

func (z zonedTable) Get(ctx context.Context, key string) ([]byte, string, error) {
	body, token, err := z.Table.Get(ctx, key)
	return earlyInUTC.ReplaceAll(body, []byte("T01:00:${1}+01:00")), token, err
}

func (z zonedTable) Find(ctx context.Context, key string, ids []string) (map[string]time.Time, error) {
	rows, err := z.Table.Find(ctx, key, ids)
	for id, at := range rows {
		rows[id] = at.In(time.FixedZone("", 3600))
	}
	return rows, err
}

func TestATableThatChangesTheFormOfAValueKeepsTheOrder(t *testing.T) {
	t.Parallel()
	step := func(paid int, d deposit) (int, time.Time, error) {
		next, _, rejection := turn(paid, d)
		return next, time.Unix(int64(next), 0).UTC(), rejection
	}

	stepcheck.Subject[int, deposit, time.Time]{
		Write:  outbox.New(deposit.id, step, outbox.Config{}),
		Inputs: turnstile().Inputs,
		Table:  zonedTable{outbox.InMemory[time.Time]()},
	}.Check(t, t)
}

// idSet lists its members in the order of a map, so equal sets differ as JSON.
type idSet map[string]bool

func (s idSet) MarshalJSON() ([]byte, error) { return json.Marshal(slices.Collect(maps.Keys(s))) }

func (s *idSet) UnmarshalJSON(text []byte) error {
	var ids []string
	err := json.Unmarshal(text, &ids)

	*s = idSet{}
	for _, id := range ids {
		(*s)[id] = true
	}
	return err
}

func TestAStateWithoutACanonicalFormKeepsTheOrder(t *testing.T) {
	t.Parallel()
	step := func(ids idSet, d deposit) (idSet, int, error) {
		_, row, rejection := turn(len(ids)%2, d)

		next := idSet{d.ID: true}
		maps.Copy(next, ids)
		return next, row, rejection
	}

	stepcheck.Subject[idSet, deposit, int]{Write: outbox.New(deposit.id, step, outbox.Config{}), Inputs: turnstile().Inputs}.Check(t, t)
}
