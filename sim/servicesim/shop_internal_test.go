package servicesim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/schedule"
)

// The shop has two services, and uses every feature of a definition.
//
//   - An order charges a wallet through a route, at once or by a timer. It is finished once it is paid or declined.
//   - A wallet that was charged may ask for a refund by a timer, and gets the money with the reply.
//   - A wallet transfers money to another by a message, or gives all of it to an order by a timer.
//
// Every movement of money has a reference, so the oracle needs nothing but the events.
type (
	wallet struct {
		Balance int
		Waiting int // the timers whose replies are outstanding, if Finished needs to know
		// Statement has the latest movements. It makes the state large enough for the cache of decoded states.
		Statement []string `json:",omitzero"`
	}
	purchase struct {
		Ref, Address string
		Held         int
		Done         bool
	}

	shopCommand interface{ isCommand() }
	topUp       struct{ Cents int }
	withdrawAll struct{}
	transfer    struct {
		To    string
		Cents int
	}
	giveAll struct {
		Order string
		After time.Duration
	}
	place struct {
		Wallet, Address     string
		Cents               int
		PayAfter, UndoAfter time.Duration
	}
	// The services send each other these.
	credit struct {
		Ref   string
		Cents int
	}
	charge struct {
		Ref       string
		Cents     int
		UndoAfter time.Duration
	}
	refund credit

	shopEvent interface{ isEvent() }
	// moved changes the money of a key. The amounts of one Ref add up to zero.
	moved struct {
		Ref, Why string
		Cents    int
		To       string        `json:",omitzero"`
		After    time.Duration `json:",omitzero"`
		Waits    int           `json:",omitzero"` // the change of wallet.Waiting
	}
	placed struct {
		Ref     string
		Order   place
		Charges bool // The build that decided it has a route with the rule.
	}
)

func (topUp) isCommand()       {}
func (withdrawAll) isCommand() {}
func (transfer) isCommand()    {}
func (giveAll) isCommand()     {}
func (place) isCommand()       {}
func (credit) isCommand()      {}
func (charge) isCommand()      {}
func (refund) isCommand()      {}
func (moved) isEvent()         {}
func (placed) isEvent()        {}

type (
	shopEntry = goferry.Entry[shopEvent]
	shopSend  = goferry.Send[shopCommand, shopEvent]
	shopView  = goferry.View[shopEvent]
)

const (
	walletLimit = 6
	// A wallet fails on a credit of brokenCents, and the mail on brokenAddress, until an operator gives up.
	brokenCents   = 2
	brokenAddress = "broken"
	mailView      = "mail"

	// A wallet with a statement has between 256 and 300 bytes of JSON.
	statementLines, statementWidth = 5, 44

	errRefused = goferry.Rejection("refused")
)

// launch is the start of the routes that are added. Like a user's, it is a real date.
var launch = time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)

// shopSettings are what a history draws for its definitions.
type shopSettings struct {
	Procedure      string
	Entries, IDs   time.Duration
	OrdersKeep     bool   // Only the wallets have a retention policy, so an order outlasts the ID of its charge.
	OrdersFinish   string // "", "when done" or "in the last build"
	WalletsFinish  string // "", "never", "when settled" or "when empty"
	Since          bool   // The first route of the orders has a start.
	Statements     bool   // A wallet that is not empty has a statement.
	Tuned, Limited bool
	NewVersion     bool // The last build has another version.
}

// procedures has the views of the orders in each build. A route is empty if its name ends in "-", and charges
// only every other wallet if it ends in "/0" or "/1".
var procedures = map[string][]string{
	"none":               {"charge", "charge"},
	"remove a route":     {"charge", "charge-", ""},
	"remove two routes":  {"charge/0 bill/1", "charge- bill-", ""},
	"add a route":        {"", "charge"},
	"add a route safely": {"", "charge-", "charge"},
	"rename a route":     {"charge", "charge bill-", "charge- bill", "bill"},
	"rename a view":      {"charge", "charge states", "charge states states2", "charge states2"},
}

func drawShopSettings(t *rapid.T) shopSettings {
	s := shopSettings{
		Procedure:  oneOf(t, "procedure", "none", "remove a route", "add a route", "remove a route", "add a route safely", "rename a route", "rename a view", "remove two routes"),
		Statements: rapid.Bool().Draw(t, "statements"),
		Since:      rapid.Bool().Draw(t, "since"),
		Tuned:      rapid.Bool().Draw(t, "tuned"),
		Limited:    rapid.Bool().Draw(t, "limited"),
		NewVersion: oneOf(t, "new version", false, false, true),
	}

	policy := oneOf(t, "retention", [2]time.Duration{time.Hour, 2 * time.Hour}, [2]time.Duration{8 * time.Second, 16 * time.Second},
		[2]time.Duration{20 * time.Minute, 30 * time.Hour}, [2]time.Duration{time.Hour, 2 * time.Hour}, [2]time.Duration{time.Hour, 0}, [2]time.Duration{})
	s.Entries, s.IDs = policy[0], policy[1]
	if s.IDs > 0 {
		s.OrdersFinish = oneOf(t, "orders finish", "when done", "when done", "in the last build", "")
		s.WalletsFinish = oneOf(t, "wallets finish", "never", "when settled", "when empty", "")
		s.OrdersKeep = s.OrdersFinish == "" && rapid.Bool().Draw(t, "orders keep")
	}
	return s
}

// delays are shorter and longer than each Retention.IDs.
var delays = []time.Duration{0, 40 * time.Hour, time.Second, 20 * time.Minute, 3 * time.Hour, 100 * time.Minute}

var (
	walletKeys = []string{"a", "b"}
	orderKeys  = []string{"x", "y"}

	walletCommands = rapid.Custom(func(t *rapid.T) shopCommand {
		cents := oneOf(t, "cents", 3, brokenCents, 1)
		give := giveAll{oneOf(t, "order", orderKeys...), oneOf(t, "after", delays[1:]...)}
		send := transfer{oneOf(t, "to", walletKeys...), cents}
		return oneOf[shopCommand](t, "command", topUp{3}, give, topUp{cents}, send, give, send, withdrawAll{})
	})
	orderCommands = rapid.Custom(func(t *rapid.T) shopCommand {
		return place{
			Wallet: oneOf(t, "wallet", walletKeys...), Cents: oneOf(t, "cents", 1, 2, 3),
			Address:  oneOf(t, "address", "home", "work", "home", "work", brokenAddress, strings.Repeat("long", 100)),
			PayAfter: oneOf(t, "pay after", append([]time.Duration{0, 0}, delays...)...), UndoAfter: oneOf(t, "undo after", delays...),
		}
	})
)

// shop is the services of one history.
type shop struct {
	shopSettings
	refs atomic.Int64
	seen *sightings

	wallets *Kit[wallet, shopCommand, shopEvent]
	orders  *Kit[purchase, shopCommand, shopEvent] // the last build
	states  sync.Map                               // *stateView by name
}

// newRef is unique even for a command that runs again after its ID has expired.
func (s *shop) newRef() string { return fmt.Sprint("ref", s.refs.Add(1)) }

func (s *shop) decideWallet(w wallet, command shopCommand) ([]shopEvent, error) {
	var e moved
	switch c := command.(type) {
	case topUp:
		e = moved{Why: "outside", Cents: c.Cents}
	case withdrawAll:
		e = moved{Why: "outside", Cents: -w.Balance}
	case transfer:
		e = moved{Ref: s.newRef(), Why: "sent", Cents: -c.Cents, To: c.To}
	case giveAll:
		e = moved{Ref: s.newRef(), Why: "given", Cents: -w.Balance, To: c.Order, After: c.After, Waits: 1}
	case credit:
		if c.Cents == brokenCents {
			return nil, errors.New("broken")
		}
		e = moved{Ref: c.Ref, Why: "received", Cents: c.Cents}
	case charge:
		e = moved{Ref: c.Ref, Why: "charged", Cents: -c.Cents, After: c.UndoAfter}
		if c.UndoAfter > 0 {
			e.Waits = 1
		}
	}

	if after := w.Balance + e.Cents; e.Cents == 0 || after < 0 || e.Cents > 0 && after > walletLimit {
		return nil, errRefused
	}
	return []shopEvent{e}, nil
}

func (s *shop) evolveWallet(w wallet, event shopEvent) wallet {
	e := event.(moved)
	w.Balance += e.Cents
	if s.WalletsFinish == "when settled" {
		w.Waiting += e.Waits
	}

	if w.isCachedCopy() {
		s.seen.add(cachedStateUsed)
	}
	if !s.Statements || w.isEmpty() {
		w.Statement = nil
		return w
	}
	return w.withLine(fmt.Sprint(e.Why, " ", e.Cents, " ", e.Ref))
}

func (w wallet) isEmpty() bool { return w.Balance == 0 && w.Waiting == 0 }

// withLine changes the statement in place, as evolve may. A state that is used twice is therefore wrong.
func (w wallet) withLine(line string) wallet {
	if w.Statement == nil {
		w.Statement = make([]string, statementLines, 2*statementLines)
		for i := range w.Statement {
			w.Statement[i] = strings.Repeat(" ", statementWidth)
		}
	}

	copy(w.Statement, w.Statement[1:])
	w.Statement[statementLines-1] = fmt.Sprintf("%-*s", statementWidth, line)
	return w
}

// isCachedCopy reports whether w comes from the cache of decoded states. Its value cannot show that, but its memory
// does: withLine and the JSON decoder leave spare capacity in the statement, and the cache's copy has none.
func (w wallet) isCachedCopy() bool { return cap(w.Statement) == statementLines }

func walletMessages(_ string, event shopEvent) []goferry.Message[shopCommand, shopEvent] {
	e := event.(moved)
	if e.Why != "sent" {
		return nil
	}
	back := moved{Ref: e.Ref, Why: "returned", Cents: -e.Cents}
	return []goferry.Message[shopCommand, shopEvent]{{To: e.To, Command: credit{e.Ref, -e.Cents}, IfRejected: []shopEvent{back}}}
}

// walletTimers answers every timer, so that a wallet can count those that it waits for.
func walletTimers(entry shopEntry) (sends []shopSend) {
	for _, event := range entry.Events {
		e := event.(moved)
		if e.Waits <= 0 {
			continue
		}

		back := []shopEvent{moved{Ref: e.Ref, Why: "returned", Cents: -e.Cents, Waits: -1}}
		kept := []shopEvent{moved{Ref: e.Ref, Why: "kept", Waits: -1}}
		send := shopSend{To: e.To, Command: credit{e.Ref, -e.Cents}, IfAccepted: kept, IfRejected: back}
		if e.Why == "charged" {
			send = shopSend{To: entry.From, Command: refund{e.Ref, -e.Cents}, IfAccepted: back, IfRejected: kept}
		}
		send.At = entry.Time.Add(e.After)
		sends = append(sends, send)
	}
	return sends
}

func (s *shop) decideOrder(charges bool) func(purchase, shopCommand) ([]shopEvent, error) {
	return func(p purchase, command shopCommand) ([]shopEvent, error) {
		switch c := command.(type) {
		case place:
			if p.Ref == "" || p.Done {
				return []shopEvent{placed{Ref: s.newRef(), Order: c, Charges: charges}}, nil
			}
		case credit:
			if p.Ref != "" && !p.Done {
				return []shopEvent{moved{Ref: c.Ref, Why: "received", Cents: c.Cents}}, nil
			}
		case refund:
			if p.Ref == c.Ref {
				return []shopEvent{moved{Ref: c.Ref, Why: "refunded", Cents: -c.Cents}}, nil
			}
		}
		return nil, errRefused
	}
}

func evolveOrder(p purchase, event shopEvent) purchase {
	switch e := event.(type) {
	case placed:
		return purchase{Ref: e.Ref, Address: e.Order.Address, Held: p.Held}
	case moved:
		p.Held += e.Cents
		p.Done = p.Done || e.Ref == p.Ref && (e.Why == "paid" || e.Why == "declined")
	}
	return p
}

func chargeRule(entry shopEntry) (sends []shopSend) {
	for _, event := range entry.Events {
		e, ok := event.(placed)
		if !ok {
			continue
		}

		send := shopSend{
			To: e.Order.Wallet, Command: charge{e.Ref, e.Order.Cents, e.Order.UndoAfter},
			IfAccepted: []shopEvent{moved{Ref: e.Ref, Why: "paid", Cents: e.Order.Cents}},
			IfRejected: []shopEvent{moved{Ref: e.Ref, Why: "declined"}},
		}
		if e.Order.PayAfter > 0 {
			send.At = entry.Time.Add(e.Order.PayAfter)
		}
		sends = append(sends, send)
	}
	return sends
}

// chargeHalf is chargeRule for the wallets whose first letter has this parity.
func chargeHalf(parity byte) func(shopEntry) []shopSend {
	return func(entry shopEntry) []shopSend {
		return slices.DeleteFunc(chargeRule(entry), func(send shopSend) bool { return send.To[0]%2 != parity })
	}
}

func sendMail(_ context.Context, entries []shopEntry) error {
	for _, entry := range entries {
		if order, ok := entry.Command.(place); ok && order.Address == brokenAddress && entry.Rejection == "" {
			return errors.New("no such address")
		}
	}
	return nil
}

func isPoison(view string, rec record) bool {
	return view == mailView && strings.Contains(show(rec.Entry.Events...), brokenAddress)
}

// configure sets the fields that both services have in common.
func configure[S any](d *goferry.Definition[S, shopCommand, shopEvent], s shopSettings, last bool) {
	d.Commands = map[string]shopCommand{
		"topUp": topUp{}, "withdrawAll": withdrawAll{}, "transfer": transfer{}, "giveAll": giveAll{},
		"place": place{}, "credit": credit{}, "charge": charge{}, "refund": refund{},
	}
	d.Events = map[string]shopEvent{"moved": moved{}, "placed": placed{}}
	d.Retention = goferry.Retention{Entries: s.Entries, IDs: s.IDs}

	if last {
		d.Migrate = func(_ int, old []byte) (S, error) { return *parse[S](old), nil }
	}
	if last && s.NewVersion {
		d.Version = 1
	}
	if s.Limited {
		d.MaxCommandBytes, d.MaxStateBytes = 600, 300 // An order with the long address fails.
	}
	if s.Tuned {
		d.Lanes = ferry.Config{Linger: 3 * time.Millisecond}
		d.Retry = schedule.Exponential(20 * time.Millisecond).And(schedule.Recurs(6))
		d.Instrument = func(goferry.Pipeline) (func() error, error) { return nil, nil }
	}
	if s.Tuned && s.Entries > 0 {
		d.Retention.Rate = 5000
	}
}

func (s *shop) walletsBuild(last bool) *Kit[wallet, shopCommand, shopEvent] {
	d := goferry.Define("wallets", s.decideWallet, s.evolveWallet)
	configure(&d, s.shopSettings, last)
	d.Messages = walletMessages
	d.Views = []shopView{goferry.Route("timers", "orders", walletTimers)}
	if s.WalletsFinish != "" {
		d.Finished = func(w wallet) bool { return s.WalletsFinish != "never" && w.isEmpty() }
	}

	k := For(d, walletCommands)
	k.Keys, k.Delete = walletKeys, true
	return k
}

func (s *shop) ordersBuild(views string, last bool) *Kit[purchase, shopCommand, shopEvent] {
	all := []shopView{goferry.BatchSubscription(mailView, sendMail).Since(launch)}
	charges := false
	for name := range strings.FieldsSeq(views) {
		if strings.HasPrefix(name, "states") {
			all = append(all, s.stateView(name).subscription(name))
			continue
		}

		name, empty := strings.CutSuffix(name, "-")
		name, half, halved := strings.Cut(name, "/")
		rule := chargeRule
		switch {
		case empty:
			rule = func(shopEntry) []shopSend { return nil }
		case halved:
			rule = chargeHalf(half[0] - '0')
		}

		route := goferry.Route(name, "wallets", rule)
		if s.Since || name != "charge" || strings.HasPrefix(s.Procedure, "add") {
			route = route.Since(launch)
		}
		all = append(all, route)
		charges = charges || !empty
	}

	d := goferry.Define("orders", s.decideOrder(charges), evolveOrder)
	configure(&d, s.shopSettings, last)
	d.Views = all
	if s.OrdersKeep {
		d.Retention = goferry.Retention{}
	}
	if s.OrdersFinish == "when done" || s.OrdersFinish != "" && last {
		d.Finished = func(p purchase) bool { return p.Done }
	}

	k := For(d, orderCommands)
	k.Keys = orderKeys
	return withStateView(k)
}

// world returns new services, whose views are empty.
func (settings shopSettings) world() world {
	s := &shop{shopSettings: settings, seen: newSightings()}
	builds := procedures[s.Procedure]

	var wallets, orders []Service
	for i, views := range builds {
		s.wallets = s.walletsBuild(i == len(builds)-1)
		s.orders = s.ordersBuild(views, i == len(builds)-1)
		wallets = append(wallets, s.wallets)
		orders = append(orders, s.orders)
	}
	s.orders.Invariant = func(o Outcome) error {
		s.countRareEvents(o)
		return s.check(o)
	}

	return world{
		services: [][]Service{wallets, orders}, stepwise: s.Procedure != "none",
		hostile: true, poison: isPoison, watch: s.seen.watch, operator: s,
	}
}
