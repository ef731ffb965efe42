package ctl_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
)

type orders = goferry.Service[int, int, int]

// operation is one change by an operator, as a command of ferryctl and as a call.
type operation struct {
	args []string
	call func(context.Context, *orders) error
}

func drop(view string) operation {
	return operation{[]string{"drop", view, "-force"}, func(ctx context.Context, s *orders) error { return s.DropView(ctx, view) }}
}

func deletion(key string) operation {
	return operation{[]string{"delete", key, "-force"}, func(ctx context.Context, s *orders) error { return s.Delete(ctx, key) }}
}

func trim(key string) operation {
	return operation{[]string{"trim", key, "9", "-state-version", "0", "-force"}, func(ctx context.Context, s *orders) error {
		_, err := s.Trim(ctx, key, 9)
		return err
	}}
}

func discard(view, key string, offset int64) operation {
	return operation{[]string{"discard", view, key, fmt.Sprint(offset)}, func(ctx context.Context, s *orders) error {
		return s.Discard(ctx, key, view, offset)
	}}
}

func reject(key string, offset int64) operation {
	return operation{[]string{"reject", key, fmt.Sprint(offset)}, func(ctx context.Context, s *orders) error {
		_, err := s.RejectMessages(ctx, key, offset, "rejected by an operator")
		return err
	}}
}

// troubled returns a service in which the subscription fails for the key "mail", the message of the key "message" fails,
// and so does the command that each route sends for the key of its own name.
func troubled(routes ...string) goferry.Definition[int, int, int] {
	const poison = -1
	errBroken := errors.New("broken")

	d := goferry.Define("orders", func(_, n int) ([]int, error) {
		if n == poison {
			return nil, errBroken
		}
		return []int{n}, nil
	}, func(sum, n int) int { return sum + n })
	d.Logger = slog.New(slog.DiscardHandler)

	d.Messages = func(key string, n int) []goferry.Message[int, int] {
		if key != "message" || n != 1 {
			return nil
		}
		return []goferry.Message[int, int]{{To: "payee", Command: poison}}
	}
	d.Views = append(d.Views, goferry.Subscription("mail", func(_ context.Context, e goferry.Entry[int]) error {
		if e.Key == "mail" && e.Offset == 0 {
			return errBroken
		}
		return nil
	}))

	for _, name := range routes {
		d.Views = append(d.Views, goferry.Route(name, "orders", func(e goferry.Entry[int]) []goferry.Send[int, int] {
			if e.Key != name {
				return nil
			}
			return []goferry.Send[int, int]{{To: "payee", Command: poison}}
		}))
	}
	return removing(d)
}

// openTroubled gives each key two entries, and then opens a build that has removed the routes "left" and "idle".
func (s shop) openTroubled() *orders {
	service, err := goferry.Open(s.Context(), s.db, troubled("route", "left", "idle"))
	assert.Must(s, err)
	for _, key := range []string{"done", "mail", "message", "route", "left"} {
		for _, n := range []int{1, 2} {
			_, err := service.Submit(s.Context(), key, fmt.Sprint(n), n)
			assert.Must(s, err)
		}
	}
	assert.Must(s, service.Close(s.Context()))

	service, err = goferry.Open(s.Context(), s.db, troubled("route"))
	assert.Must(s, err)
	s.Cleanup(func() { assert.Must(s, service.Close(context.Background())) })
	return service
}

// describe returns the range of the entries of key, and the views that are still at its first entry or have no checkpoint.
func (s shop) describe(key string) string {
	log, err := s.db.Kind("orders").ReadLog(s.Context(), key, nil)
	assert.Must(s, err)

	text := fmt.Sprint(log.First, "-", log.Len)
	if log.Len < 2 {
		return text
	}
	for _, view := range []string{"mail", "goferry:messages", "goferry:route:route", "goferry:route:left", "goferry:route:idle"} {
		switch i := slices.IndexFunc(log.Marks, func(m backends.Mark) bool { return m.View == view }); {
		case i < 0:
			text += " dropped"
		case log.Marks[i].Shown == 0:
			text += " blocked"
		}
	}
	return text
}

// Law AnOperatorsMistakeIsRefusedOrUndone.
func TestFerryctlAndTheServiceAgree(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("slow: runs without -short")
	}

	tests := map[string]struct {
		operation
		refusal   string // a part of the error, if there is one
		key, want string // see shop.describe
	}{
		"drop an idle route":            {drop("goferry:route:idle"), "", "done", "0-2 dropped"},
		"drop a route with commands":    {drop("goferry:route:left"), "has not delivered", "left", "0-2 blocked"},
		"drop the messages":             {drop("goferry:messages"), "goferry:", "message", "0-2 blocked"},
		"delete a key":                  {deletion("done"), "", "done", "2-3"},
		"delete a removed key":          {deletion("removed"), "", "removed", "0-1"},
		"delete an invalid key":         {deletion("\xff"), "UTF-8", "done", "0-2"},
		"delete a key with a message":   {deletion("message"), "held up", "message", "0-2 blocked"},
		"delete a key with a command":   {deletion("left"), "held up", "left", "0-2 blocked"},
		"trim a key":                    {trim("done"), "", "done", "1-2"},
		"trim what a view needs":        {trim("mail"), "held up", "mail", "0-2 blocked"},
		"trim a command":                {trim("left"), "held up", "left", "0-2 blocked"},
		"discard a failing entry":       {discard("mail", "mail", 0), "", "mail", "0-2"},
		"discard a healthy entry":       {discard("mail", "mail", 1), "blocking entry", "mail", "0-2 blocked"},
		"discard a message":             {discard("goferry:messages", "message", 0), "lose", "message", "0-2 blocked"},
		"discard a command":             {discard("goferry:route:route", "route", 0), "lose", "route", "0-2 blocked"},
		"reject a stuck message":        {reject("message", 0), "", "payee", "0-1"},
		"reject at the wrong offset":    {reject("message", 1), "stuck at offset 0", "payee", "0-0"},
		"reject where nothing is stuck": {reject("done", 0), "no message", "payee", "0-0"},
	}

	for name, test := range tests {
		for through, perform := range map[string]func(shop, *orders) error{
			"ferryctl":    func(s shop, _ *orders) error { return s.tryFerryctl(test.args[0], test.args[1:]...) },
			"the service": func(s shop, service *orders) error { return test.call(s.Context(), service) },
		} {
			t.Run(name+" through "+through, func(t *testing.T) {
				t.Parallel()
				s := newShop(t)

				err := perform(s, s.openTroubled())
				if test.refusal == "" {
					assert.Must(s, err)
				} else {
					assert.ErrorContains(s, err, test.refusal)
				}

				if got := s.describe(test.key); got != test.want {
					t.Errorf("got %q for the key %q, want %q", got, test.key, test.want)
				}
			})
		}
	}
}
