package mongodb_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/servicetest"
)

const errFunds goferry.Rejection = "insufficient funds"

// payment is a command and its event. It changes the balance, and sends the opposite amount to To.
type payment struct {
	Cents int64
	To    string `json:",omitempty"`
}

func bank(views ...goferry.View[payment]) goferry.Definition[int64, payment, payment] {
	d := goferry.Define("bank", func(balance int64, p payment) ([]payment, error) {
		if balance+p.Cents < 0 {
			return nil, errFunds
		}
		return []payment{p}, nil
	}, func(balance int64, p payment) int64 { return balance + p.Cents })
	d.Messages = func(_ string, p payment) []goferry.Message[payment, payment] {
		if p.To == "" {
			return nil
		}
		return []goferry.Message[payment, payment]{{To: p.To, Command: payment{Cents: -p.Cents}}}
	}
	d.Migrate = func(_ int, state []byte) (int64, error) { return strconv.ParseInt(string(state), 10, 64) }
	d.Views, d.Logger = views, slog.New(slog.DiscardHandler)
	return d
}

type bankService = goferry.Service[int64, payment, payment]

func (h *handle) serve(t *testing.T, d goferry.Definition[int64, payment, payment]) *bankService {
	t.Helper()
	s, err := goferry.Open(t.Context(), h.DB, d)
	assert.Must(t, err)
	t.Cleanup(func() { assert.Must(t, s.Close(context.Background())) })
	return s
}

func pay(t *testing.T, s *bankService, key, id string, p payment, want error) {
	t.Helper()
	_, err := s.Submit(t.Context(), key, id, p)
	assert.ErrorIs(t, err, want)
}

// writeService leaves a rejection and a pending message (alice), a trimmed key of state version 0
// (bob), and a key of version 1 whose subscription is blocked (carol).
func writeService(t *testing.T, h *handle) {
	d := bank(goferry.Subscription("mail", func(_ context.Context, e goferry.Entry[payment]) error {
		if e.Key == "carol" {
			return errors.New("the mailbox is full")
		}
		return nil
	}))
	older := h.serve(t, d)
	pay(t, older, "alice", "in", payment{Cents: 100}, nil)
	pay(t, older, "alice", "too much", payment{Cents: -500}, errFunds)
	for n := range 3 {
		pay(t, older, "bob", fmt.Sprint(n), payment{Cents: 7}, nil)
	}
	assert.Must(t, older.WaitIdle(t.Context()))
	_, err := older.Trim(t.Context(), "bob", 2)
	assert.Must(t, errors.Join(err, older.Close(t.Context())))

	d.Version, d.Migrate = 1, nil // It cannot read bob, so the message stays pending.
	newer := h.serve(t, d)
	pay(t, newer, "alice", "out", payment{-30, "bob"}, nil)
	pay(t, newer, "carol", "in", payment{Cents: 5}, nil)
	assert.Must(t, newer.Close(t.Context()))
}

// The fixture is what release 0.3 stored for writeHistory and writeService. Never edit it.
func TestReleaseC609059(t *testing.T) {
	t.Parallel()
	resumeService(t, restored(t, "testdata/c609059.jsonl"))
}

func TestRelease39af6d8d(t *testing.T) {
	t.Parallel()
	servicetest.Resume39af6d8d(t, restored(t, "testdata/39af6d8d.jsonl"))
}

func TestRelease9764680b(t *testing.T) {
	t.Parallel()
	servicetest.Resume9764680b(t, restored(t, "testdata/9764680b.jsonl"))
}

func TestRelease6e9a9035(t *testing.T) {
	t.Parallel()
	servicetest.Resume6e9a9035(t, restored(t, "testdata/6e9a9035.jsonl"))
}

func TestReleaseC356395(t *testing.T) {
	t.Parallel()
	servicetest.ResumeC356395(t, restored(t, "testdata/c356395.jsonl"))
}

// resumeService checks what writeService left, and finishes its pending work.
func resumeService(t *testing.T, h *handle) {
	mailed := make(chan string, 100)
	d := bank(goferry.Subscription("mail", func(_ context.Context, e goferry.Entry[payment]) error {
		mailed <- fmt.Sprint(e.Key, e.Offset)
		return nil
	}))
	d.Version = 1
	s := h.serve(t, d)
	assert.Must(t, s.WaitIdle(within(t, patience)))
	pay(t, s, "alice", "too much", payment{Cents: -500}, errFunds)
	pay(t, s, "alice", "out", payment{-30, "bob"}, nil)
	pay(t, s, "bob", "0", payment{Cents: 7}, goferry.ErrTrimmed)
	for key, want := range map[string]string{
		"alice": "70 [0 [{100 }] 1 []insufficient funds 2 [{-30 bob}]]", "bob": "51 [2 [{7 }] 3 [{30 }]alice]", "carol": "5 [0 [{5 }]]",
	} {
		balance, _, stateErr := s.State(t.Context(), key)
		history, err := s.History(t.Context(), key, 0, 10)
		assert.Must(t, errors.Join(stateErr, err))
		var lines []string
		for _, e := range history {
			lines = append(lines, fmt.Sprint(e.Offset, " ", e.Events, string(e.Rejection), e.From))
		}
		if got := fmt.Sprint(balance, lines); got != want {
			t.Errorf("%s: got %s, want %s", key, got, want)
		}
	}
	assert.Must(t, s.Close(t.Context()))
	var got []string
	for len(mailed) > 0 {
		got = append(got, <-mailed)
	}
	if slices.Sort(got); !slices.Equal(slices.Compact(got), []string{"bob3", "carol0"}) {
		t.Errorf("the subscription got %v, want the blocked entry and the delivered message", got)
	}
}
