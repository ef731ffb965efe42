package script

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/cmd/ferryctl/internal/stores"
)

// posting is both command and event. With To it is a transfer, which no receiver can decide.
type posting struct {
	Cents    int
	To, Note string
}

type bank = goferry.Service[int, posting, posting]

type database struct{ *stores.Store }

func (d database) Kind(name string) durable.Kind { return d.Store.Kind(name).(durable.Kind) }

// withBank runs do on the service "bank" of this version.
func withBank(ctx context.Context, s *stores.Store, version int, do func(*bank) error) error {
	d := goferry.Define("bank", func(_ int, p posting) ([]posting, error) {
		if p.Note == Secret {
			return nil, errors.New("broken")
		}
		return []posting{p}, nil
	}, func(balance int, p posting) int { return balance + p.Cents })
	d.Version, d.Logger = version, slog.New(slog.DiscardHandler)
	d.Messages = func(_ string, p posting) []goferry.Message[posting, posting] {
		if p.To == "" {
			return nil
		}
		credit := posting{Cents: -p.Cents, Note: Secret}
		return []goferry.Message[posting, posting]{{To: p.To, Command: credit, IfRejected: []posting{credit}}}
	}
	service, err := goferry.Open(ctx, database{s}, d)
	if err != nil {
		return err
	}
	return errors.Join(do(service), service.Close(ctx))
}

// stickTransfer has version 0 write "saver" and version 1 trim it. Then "alice" sends a transfer to
// "bob" at offset 0, which gets stuck before Close returns.
func stickTransfer(ctx context.Context, s *stores.Store) error {
	err := withBank(ctx, s, 0, func(b *bank) error {
		_, first := b.Submit(ctx, "saver", "1", posting{Cents: 3})
		_, second := b.Submit(ctx, "saver", "2", posting{Cents: 4})
		return errors.Join(first, second, b.WaitIdle(ctx))
	})
	return errors.Join(err, withBank(ctx, s, 1, func(b *bank) error {
		_, trimErr := b.Trim(ctx, "saver", goferry.End)
		_, sendErr := b.Submit(ctx, "alice", "1", posting{Cents: -5, To: "bob"})
		return errors.Join(trimErr, sendErr)
	}))
}

// stickRoute has "alice" send "bob" a command that he cannot decide, and "carol" a timer. Close waits for both.
func stickRoute(ctx context.Context, s *stores.Store) error {
	d := goferry.Define("routed", func(_ int, note string) ([]string, error) {
		if note == Secret {
			return nil, errors.New("broken")
		}
		return nil, nil
	}, func(int, string) int { return 0 })
	d.Logger = slog.New(slog.DiscardHandler)
	d.Views = append(d.Views, goferry.Route("out", "routed", func(e goferry.Entry[string]) []goferry.Send[string, string] {
		if e.Key != "alice" {
			return nil
		}
		return []goferry.Send[string, string]{{To: "bob", Command: Secret}, {To: "carol", Command: "later", At: e.Time.Add(time.Hour)}}
	}).Since(time.Unix(1, 0)))
	service, err := goferry.Open(ctx, database{s}, d)
	if err != nil {
		return err
	}
	_, err = service.Submit(ctx, "alice", "1", "send\x1b\u009b\u202e\n")
	_, other := service.Submit(ctx, "carol", time.Now().String(), "hello")
	return errors.Join(err, other, service.Close(ctx))
}

func printFunds(ctx context.Context, s *stores.Store, out io.Writer) (err error) {
	for version := range 2 {
		err = errors.Join(err, withBank(ctx, s, version, func(b *bank) error {
			balance, _, err := b.State(ctx, "saver")
			fmt.Fprintf(out, "version %d: %d\n", version, balance)
			return err
		}))
	}
	return err
}
