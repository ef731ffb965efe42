package servicesim

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/goferry/goferry/internal/service/envelope"
)

// payment is what the events of both services say about one reference.
type payment struct {
	cents int            // the sum of all movements
	count map[string]int // by moved.Why

	mustCharge, placedWithoutRule bool
	// unanswerable has the services in which the key that sent a timer for it may never get the reply.
	unanswerable map[string]bool
}

type payments map[string]*payment

func (all payments) of(ref string) *payment {
	if all[ref] == nil {
		all[ref] = &payment{count: map[string]int{}, unanswerable: map[string]bool{}}
	}
	return all[ref]
}

// add counts the events of one service. careless says that its Finished ignores outstanding replies.
//
// The manual states two exceptions in bold: a key gets no reply to a timer if it is deleted meanwhile,
// or if Finished accepts it meanwhile.
func (all payments) add(service string, entries []shopEntry, careless bool) {
	timers := map[string][]string{} // the references of the timers that each key has sent
	for _, entry := range entries {
		if entry.Deleted {
			for _, ref := range timers[entry.Key] {
				all.of(ref).unanswerable[service] = true
			}
		}

		for _, event := range entry.Events {
			var timer string
			switch e := event.(type) {
			case placed:
				all.of(e.Ref).mustCharge = e.Charges
				all.of(e.Ref).placedWithoutRule = !e.Charges
				if e.Order.PayAfter > 0 {
					timer = e.Ref
				}
			case moved:
				all.of(e.Ref).cents += e.Cents
				all.of(e.Ref).count[e.Why]++
				if e.Waits > 0 {
					timer = e.Ref
				}
			}

			if timer != "" {
				timers[entry.Key] = append(timers[entry.Key], timer)
				all.of(timer).unanswerable[service] = careless
			}
		}
	}
}

// check is the shop's oracle. It reads only entries and states.
func (s *shop) check(o Outcome) error {
	all := payments{}
	all.add("wallets", s.wallets.Entries(o), s.WalletsFinish == "when empty")
	all.add("orders", s.orders.Entries(o), false)
	delete(all, "") // Top-ups and withdrawals have no other side.

	for _, service := range []string{"wallets", "orders"} {
		for _, rec := range slices.Concat(o.run.logs(service)...) {
			if s.stranded(rec) {
				ref := parse[struct{ Ref string }]([]byte(rec.Entry.Events[0].Data)).Ref
				all.of(ref).unanswerable[service] = true
			}
		}
	}

	errs := []error{s.checkStateView(o)}
	for _, ref := range slices.Sorted(maps.Keys(all)) {
		// The manual states in bold that a route which was added in one step must not be dropped after a rollback.
		if s.Procedure == "add a route" && o.run.dropped.Load() && all[ref].placedWithoutRule {
			all[ref].unanswerable["orders"] = true
		}

		if err := all[ref].check(); err != nil {
			errs = append(errs, fmt.Errorf("%s %w: %v", ref, err, all[ref].count))
		}
	}
	for key, w := range s.wallets.States(o) {
		if w.Balance < 0 {
			errs = append(errs, fmt.Errorf("%s is overdrawn", key))
		}
	}
	for _, entry := range slices.Concat(s.wallets.Entries(o), s.orders.Entries(o)) {
		if entry.Offset == 0 && strings.HasSuffix(entry.ID, envelope.ReplySuffix) { // It would reset the key's row in a view.
			errs = append(errs, fmt.Errorf("a reply has recreated %s", entry.Key))
		}
	}
	return errors.Join(errs...)
}

func (p *payment) check() error {
	for why, n := range p.count {
		if n > 1 {
			return fmt.Errorf("was %s %d times", why, n)
		}
	}

	answers := p.count["paid"] + p.count["declined"]
	switch {
	case answers > 1:
		return errors.New("was both paid and declined")
	case p.count["paid"] > p.count["charged"]:
		return errors.New("was paid without a charge")
	case p.unanswerable["orders"]:
		return nil
	case p.mustCharge && answers == 0:
		return errors.New("was neither paid nor declined")
	case p.cents != 0 && !p.unanswerable["wallets"]:
		return fmt.Errorf("has changed the total by %d", p.cents)
	}
	return nil
}
