package servicesim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/route"
)

// delivery is a message, a routed command, a timer or a reply that an entry has caused.
type delivery struct {
	cause   record
	to      address
	id      string
	order   string    // Deliveries with the same order must be applied in sequence.
	content string    // the command or, without one, the events
	due     time.Time // zero unless it is a timer or the reply to one

	reply bool
	// optional is set if the route was changed while the entry waited for a build that has it, or if an operator
	// has stranded the entry.
	optional bool
}

// sent returns when the delivery could first have been made.
func (d delivery) sent() time.Time {
	if d.due.After(d.cause.committed) {
		return d.due
	}
	return d.cause.committed
}

// pairing matches deliveries with the entries that have applied them.
type pairing struct {
	*run
	idleAt  time.Time
	applied map[*envelope.Entry]bool
	latest  map[string]int64 // the index of the last applied record, by delivery.order
	waiting time.Time        // when the last timer that has not fired is due
}

// checkDeliveries checks that everything that was sent is applied exactly once, and nothing else.
// It returns when the last of the timers that are still waiting is due.
func (r *run) checkDeliveries(idleAt time.Time) (due time.Time) {
	p := &pairing{run: r, idleAt: idleAt, applied: map[*envelope.Entry]bool{}, latest: map[string]int64{}}

	var all []record
	for _, builds := range r.services {
		service := builds[0].name()
		for _, rec := range slices.Concat(r.logs(service)...) {
			all = append(all, rec)
			p.expectMessages(service, rec)
			p.expectRoutes(builds, rec)
		}
	}

	for _, rec := range all {
		if rec.Entry.From != "" && !p.applied[rec.Entry] {
			r.fail(exactlyOnce, "%v was not sent, is early, or is a duplicate", rec)
		}
	}
	return p.waiting
}

func (p *pairing) expectMessages(service string, rec record) {
	for n, m := range rec.Entry.Messages {
		to := address{service, m.To}
		command, undo := show(m.Command), show(m.Compensation...)
		e := p.expect(delivery{
			cause: rec, to: to, id: envelope.MessageID(rec.Key, rec.row(), n),
			order: fmt.Sprint(address{service, rec.Key}, to), content: cmp.Or(command, undo),
		})

		switch {
		case e == nil || e.Rejection == "" || command == "":
		case undo == "":
			p.uncompensated = fmt.Sprintf("%s, which %v rejected", command, to)
		case len(e.Messages) != 1 || show(e.Messages[0].Compensation...) != undo:
			p.fail(exactlyOnce, "%v did not return the compensation for %v", to, rec)
		}
	}
}

// expectRoutes follows the rules of the build that has committed rec. For a route that this build
// lacks, another one runs its own rule during the delivery.
func (p *pairing) expectRoutes(builds []Service, rec record) {
	own := rec.by.routes()
	for _, rule := range own {
		p.expectSends(rule, rec, p.stranded(rec))
	}

	delivering := builds[len(builds)-1:]
	if p.stepwise {
		delivering = builds
	}
	for _, build := range delivering {
		for _, rule := range build.routes() {
			if !slices.ContainsFunc(own, func(other route.Route) bool { return other.Name == rule.Name }) {
				p.expectSends(rule, rec, p.stepwise)
			}
		}
	}
}

func (p *pairing) expectSends(rule route.Route, rec record, optional bool) {
	from := address{rec.by.name(), rec.Key}
	sends, _ := rule.Rule(rec.Key, rec.row()) // An error has kept the service from becoming idle.

	for n, s := range sends {
		isTimer := !s.At.IsZero()
		command := delivery{
			cause: rec, to: address{rule.Service, s.To}, id: envelope.RoutedID(from.service, rule.Name, rec.Key, rec.row(), n, isTimer),
			content: string(encode(s.Command)), due: s.At, optional: optional,
		}
		command.order = fmt.Sprint(rule.Name, from, command.to)
		if isTimer {
			command.order = command.id
		}

		e := p.expect(command)
		if e == nil {
			continue
		}

		events := s.IfAccepted
		if e.Rejection != "" {
			events = s.IfRejected
		}
		if len(events) > 0 {
			p.expect(delivery{
				cause: rec, to: from, id: command.id + envelope.ReplySuffix,
				order: "reply " + command.order, content: show(events...), due: s.At, reply: true,
				optional: optional && p.dropped.Load(), // Only the rule knows the reply: see internal/service/DESIGN.md#limits-of-a-drop.
			})
		} else if e.Rejection != "" && !isTimer {
			p.uncompensated = fmt.Sprintf("%s, which %v rejected", command.content, command.to)
		}
	}
}

// expect returns the entry that has applied d, or nil.
func (p *pairing) expect(d delivery) *envelope.Entry {
	rec, found := p.find(d)
	outlived := p.checkHeld(d, rec, found)

	if d.reply && outlived && (!found || rec.Entry.Rejection != "") { // A key that is in use again rejects it.
		p.unanswered = fmt.Sprintf("%v was removed before the reply %s", d.to, d.content)
	}

	switch {
	case found:
		p.applied[rec.Entry] = true
		p.latest[d.order] = rec.index
		return rec.Entry
	case d.reply && outlived: // It was dropped.
	case !d.reply && d.due.After(p.idleAt.Add(-time.Second)): // Due times are rounded up.
		if d.due.After(p.waiting) {
			p.waiting = d.due
		}
	case !d.optional:
		p.fail(exactlyOnce, "%v did not get %s from %v, or got it early or out of order", d.to, d.content, d.cause)
	}
	return nil
}

// find returns the first record that is a correct result of d.
func (p *pairing) find(d delivery) (record, bool) {
	var deleted, senderDeleted, senderRemoved bool
	for _, rec := range p.log(d.to) {
		startsAgain := rec.Offset == 0 || rec.Entry.From == "" && len(rec.Entry.Events) > 0
		deleted = rec.isTombstone() || deleted && !startsAgain
		if d.reply && rec.index > d.cause.index {
			senderDeleted = senderDeleted || rec.isTombstone()
			senderRemoved = senderRemoved || rec.Offset == 0
		}

		inOrder := rec.index >= p.latest[d.order] && !rec.time().Before(d.due.Truncate(time.Microsecond))
		if strings.TrimSuffix(rec.ID, envelope.RejectedSuffix) != d.id || p.applied[rec.Entry] || !inOrder {
			continue
		}

		// A deleted key, and no other, must reject a delivery without keeping its content.
		erased := rec.result() == string(goferry.ErrDeleted)
		kept := strings.HasSuffix(cmp.Or(show(rec.Entry.Command), rec.result()), d.content)
		var correct bool
		switch {
		case rec.Entry.Rejection == string(operatorsReason):
			correct = true
		case deleted:
			correct = erased
		case senderRemoved, senderDeleted && p.lacksCause(d.id): // The key cannot always tell that the reply is not its own.
			correct = erased || kept
		case senderDeleted:
			correct = erased
		default:
			correct = kept
		}
		if correct {
			return rec, true
		}
	}
	return record{}, false
}

// checkHeld checks that the destination of d was not removed while d was on its way, unless d was sent
// only after that key had expired. It reports whether the destination was removed before d arrived.
func (p *pairing) checkHeld(d delivery, applied record, found bool) (outlived bool) {
	if !found && !d.reply {
		return false
	}

	for _, removed := range p.removalsOf(d.to) {
		afterCause := removed.at.After(d.cause.committed.Add(p.skew))
		if d.reply {
			afterCause = removed.last.index >= d.cause.index
		}
		if !afterCause || found && applied.index <= removed.last.index {
			continue
		}

		outlived = true
		expired := removed.last.time().Add(p.windowOf(d.to.service))
		if !d.optional && d.sent().Add(p.skew).Before(expired) {
			p.fail(held, "%v was removed while %s was on its way from %v", d.to, d.content, d.cause)
		}
		if d.reply { // It may have been dropped at once, so it holds no later life of the key.
			break
		}
	}
	return outlived
}

// overdue returns a stored message, command or timer of service that should have been applied long ago,
// or the empty string.
func (r *run) overdue(service string) string {
	limit := time.Now().Add(-time.Minute - r.skew)
	lacks := func(to address, id string) bool {
		return !slices.ContainsFunc(r.log(to), func(rec record) bool { return strings.TrimSuffix(rec.ID, envelope.RejectedSuffix) == id })
	}

	for _, rec := range slices.Concat(r.logs(service)...) {
		if !rec.committed.Before(limit) {
			continue
		}
		for n, m := range rec.Entry.Messages {
			if lacks(address{service, m.To}, envelope.MessageID(rec.Key, rec.row(), n)) {
				return fmt.Sprintf("a message of %v", rec)
			}
		}
		for _, name := range rec.Entry.Routes {
			sends, _ := rec.Entry.SendsOf(name)
			for n, s := range sends {
				id := envelope.RoutedID(service, name, rec.Key, rec.row(), n, s.Due != 0)
				if s.Due < limit.Unix() && lacks(address{s.Service, s.To}, id) && !r.stranded(rec) {
					return fmt.Sprintf("the command %s of %v", show(s.Command), rec)
				}
			}
		}
	}
	return ""
}
