package servicetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
)

const errFunds goferry.Rejection = "insufficient funds"

// transfer is a command and its event. It changes the balance, and sends the opposite amount to To.
type transfer struct {
	Cents int64
	To    string `json:",omitempty"`
}

func fixtureBank(mail func(context.Context, goferry.Entry[transfer]) error) goferry.Definition[int64, transfer, transfer] {
	d := goferry.Define("bank", func(balance int64, p transfer) ([]transfer, error) {
		if balance+p.Cents < 0 {
			return nil, errFunds
		}
		return []transfer{p}, nil
	}, func(balance int64, p transfer) int64 { return balance + p.Cents })
	d.Views = []goferry.View[transfer]{goferry.Subscription("mail", mail)}
	d.Version = 1
	d.Migrate = func(_ int, state []byte) (int64, error) { return strconv.ParseInt(string(state), 10, 64) }
	return d
}

// ResumeC609059 resumes the service that commit c609059 wrote. It has a rejection and a pending
// message (alice), a trimmed key of state version 0 (bob), and a key of version 1 whose subscription
// is blocked (carol).
func ResumeC609059(t *testing.T, db goferry.DB) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if log, err := db.Kind("bank").ReadLog(ctx, "carol", nil); err != nil || !strings.Contains(fmt.Sprint(log.Marks), "the mailbox is full") {
		t.Errorf("got the checkpoints %+v, %v, want the stored cause of the stall", log.Marks, err)
	}
	var mailed sync.Map
	s, err := goferry.Open(ctx, db, fixtureBank(func(_ context.Context, e goferry.Entry[transfer]) error {
		mailed.Store(fmt.Sprint(e.Key, e.Offset), true)
		return nil
	}))
	assert.Must(t, err)
	defer s.Close(ctx)
	assert.Must(t, s.WaitIdle(ctx))
	for _, repeat := range []struct {
		key, id string
		command transfer
		want    error
	}{{"alice", "too much", transfer{Cents: -500}, errFunds}, {"alice", "out", transfer{-30, "bob"}, nil}, {"bob", "0", transfer{Cents: 7}, goferry.ErrTrimmed}} {
		if _, err := s.Submit(ctx, repeat.key, repeat.id, repeat.command); !errors.Is(err, repeat.want) {
			t.Errorf("repeating %s: got %v, want %v", repeat.id, err, repeat.want)
		}
	}
	for key, want := range map[string]string{
		"alice": "70 [0 [{100 }] 1 []insufficient funds 2 [{-30 bob}]]", "bob": "51 [2 [{7 }] 3 [{30 }]alice]", "carol": "5 [0 [{5 }]]",
	} {
		balance, _, stateErr := s.State(ctx, key)
		history, err := s.History(ctx, key, 0, 10)
		var lines []string
		for _, e := range history {
			lines = append(lines, fmt.Sprint(e.Offset, " ", e.Events, string(e.Rejection), e.From))
		}
		if got, err := fmt.Sprint(balance, lines), errors.Join(stateErr, err); got != want || err != nil {
			t.Errorf("%s: got %s, %v, want %s", key, got, err, want)
		}
	}
	var got []string
	for entry := range mailed.Range {
		got = append(got, entry.(string))
	}
	if slices.Sort(got); !slices.Equal(got, []string{"bob3", "carol0"}) {
		t.Errorf("the subscription got %v, want only the blocked entry and the delivered message", got)
	}
}
