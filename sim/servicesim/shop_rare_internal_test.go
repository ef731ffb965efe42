package servicesim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
)

// A rareEvent is a situation in which one wrong line of the library can lose money or pay twice. It counts only if
// the store or a callback has seen it happen, and not if it was merely drawn.
type rareEvent string

const (
	keyRemoved        rareEvent = "retention removes a key"
	removedKeyUsed    rareEvent = "a removed key is used again"
	removedKeyReached rareEvent = "a delivery reaches a removed key"
	removedKeyDeleted rareEvent = "a removed key is deleted"
	zeroStateKept     rareEvent = "a wallet in the zero state waits longer than IDs for its money"

	senderDeleted      rareEvent = "a timer fires after its sender was deleted"
	senderRemoved      rareEvent = "a timer fires after its sender was removed"
	leftoverTimerFired rareEvent = "a build without routes fires a timer"
	lateTimerHeldKey   rareEvent = "a timer that is more than IDs late finds its finished key"

	deliveryRepeated     rareEvent = "another process repeats a delivery"
	deliveryRepeatedLate rareEvent = "a delivery is repeated after more than IDs"
	requestRunsAgain     rareEvent = "a request runs again after its ID was forgotten"

	cachedHeadUsed   rareEvent = "a commit skips its read"
	cachedHeadStale  rareEvent = "a commit that skipped its read conflicts"
	cachedStateUsed  rareEvent = "evolve gets a cached state"
	cachedStateStale rareEvent = "a read finds that the cached state is stale"
	cachedStateSpent rareEvent = "a duplicate is decided on a cached state"

	routeDropped         rareEvent = "a route that has sent commands is dropped"
	routeReturned        rareEvent = "such a route returns"
	routeReturnedLate    rareEvent = "it returns to entries whose commands' IDs are forgotten"
	twoRoutesReturned    rareEvent = "two such routes return"
	leftoverCommandFound rareEvent = "a build finds undelivered commands of a route that it lacks"
	rolledBack           rareEvent = "a deployment is rolled back"

	cutoffChanged  rareEvent = "a process reads a cutoff that did not exist when it opened"
	dropRefused    rareEvent = "ferryctl refuses to drop a route"
	routeRestored  rareEvent = "a route returns in time for a command that was stored after its drop"
	operatorErased rareEvent = "ferryctl deletes or trims a key"

	orderRefunded rareEvent = "an order is refunded"
	moneyReturned rareEvent = "a transfer, a gift or a charge comes back to its wallet"
)

var rareEvents = []rareEvent{
	keyRemoved, removedKeyUsed, removedKeyReached, removedKeyDeleted, zeroStateKept,
	senderDeleted, senderRemoved, leftoverTimerFired, lateTimerHeldKey,
	deliveryRepeated, deliveryRepeatedLate, requestRunsAgain,
	cachedHeadUsed, cachedHeadStale, cachedStateUsed, cachedStateStale, cachedStateSpent,
	routeDropped, routeReturned, routeReturnedLate, twoRoutesReturned, leftoverCommandFound, rolledBack,
	cutoffChanged, dropRefused, routeRestored, operatorErased,
	orderRefunded, moneyReturned,
}

// These rows of a tally have a column for each rare event.
const historiesRow, timesRow = "(histories)", "(times)"

// allHistories is the cell of a tally that counts the histories whose rare events it has.
var allHistories = [2]string{historiesRow, ""}

// rareEventTable says in how many histories each rare event has happened, and how often.
func rareEventTable(reached tally) string {
	table := fmt.Sprintf("rare events in %d histories:\nhistories  times", reached[allHistories])
	for _, event := range rareEvents {
		histories, times := reached[[2]string{historiesRow, string(event)}], reached[[2]string{timesRow, string(event)}]
		table += fmt.Sprintf("\n%9d %6d  %s", histories, times, event)
	}
	return table
}

// missedRareEvents returns the events that no history has reached. It excuses a run that is too small to expect them all.
func missedRareEvents(reached tally) []rareEvent {
	if reached[allHistories] < fullHistories {
		return nil
	}

	happened := func(event rareEvent) bool { return reached[[2]string{historiesRow, string(event)}] > 0 }
	return slices.DeleteFunc(slices.Clone(rareEvents), happened)
}

func TestOnlyAFullRunMustReachEveryRareEvent(t *testing.T) {
	reached := tally{allHistories: fullHistories - 1}
	for _, event := range rareEvents[1:] {
		reached[[2]string{historiesRow, string(event)}] = 1
	}
	assert.Equal(t, len(missedRareEvents(reached)), 0)

	reached[allHistories]++
	assert.EqualSlices(t, missedRareEvents(reached), rareEvents[:1])
}

// countRareEvents adds the rare events of a finished history to its tally.
func (s *shop) countRareEvents(o Outcome) {
	r := o.run
	for _, service := range []string{"wallets", "orders"} {
		for _, life := range r.logs(service) {
			s.noteLife(r, address{service, life[0].Key}, life)
		}
		for _, d := range r.routedBy(service) {
			s.noteTimer(r, d)
		}
	}
	s.noteMoney(o)

	r.mu.Lock()
	defer r.mu.Unlock()
	s.seen.mu.Lock()
	defer s.seen.mu.Unlock()

	s.seen.times[rolledBack] = r.reached[[2]string{faultsRow, "rollbacks"}]
	r.reached[allHistories] = 1
	for event, times := range s.seen.times {
		r.reached[[2]string{historiesRow, string(event)}] = min(times, 1)
		r.reached[[2]string{timesRow, string(event)}] = times
	}
}

// noteLife notes how one life of the key a has begun and ended, and the requests that it has run a second time.
func (s *shop) noteLife(r *run, a address, life []record) {
	first, last := life[0], life[len(life)-1]
	if r.absentAt(a, last.index+1) {
		s.seen.add(keyRemoved)
	}

	switch followsRemoval := first.index > 0; {
	case !followsRemoval:
	case first.isTombstone():
		s.seen.add(removedKeyDeleted)
	case first.Entry.From != "":
		s.seen.add(removedKeyReached)
	case len(first.Entry.Events) > 0:
		s.seen.add(removedKeyUsed)
	}

	for _, rec := range life {
		isRequest := rec.Entry.From == "" && rec.Entry.Command.Data != ""
		if earliest, _ := r.recordOf(a, rec.ID); isRequest && earliest.index < rec.index {
			s.seen.add(requestRunsAgain)
		}
	}
}

// noteTimer notes what has happened to both keys of d while it waited, if d is a timer that has fired.
func (s *shop) noteTimer(r *run, d routedCommand) {
	fired, ok := r.recordOf(d.to, d.id)
	if d.Due == 0 || !ok {
		return
	}

	deletes := func(rec record) bool { return rec.isTombstone() && rec.committed.Before(fired.committed) }
	if slices.ContainsFunc(r.log(d.from)[d.cause.index:], deletes) {
		s.seen.add(senderDeleted)
	}

	removes := func(removed removal) bool {
		return removed.last.index >= d.cause.index && removed.at.Before(fired.committed)
	}
	if slices.ContainsFunc(r.removalsOf(d.from), removes) {
		s.seen.add(senderRemoved)
	}

	// Only the undelivered timer can have kept a finished key that has been idle for so long.
	lifeBefore := lifeUpTo(r.log(d.to), fired.index)[:fired.Offset]
	if fired.Offset == 0 || !fired.by.finishes(lifeBefore) {
		return
	}
	due, expired := time.Unix(d.Due, 0), lifeBefore[fired.Offset-1].time().Add(s.IDs)
	if due.Before(expired) && fired.committed.Sub(expired) > removalTime {
		s.seen.add(lateTimerHeldKey)
	}
}

// removalTime is enough for the passes of an outage to remove an expired key.
const removalTime = 24 * time.Hour

// noteMoney notes the movements that undo others, and the wallets that have waited for one in the zero state.
func (s *shop) noteMoney(o Outcome) {
	for _, life := range o.run.logs("wallets") {
		states := must(s.wallets.states(life))
		for i, rec := range life {
			if !strings.Contains(rec.result(), `"returned"`) || i == 0 {
				continue
			}

			s.seen.add(moneyReturned)
			waited := rec.time().Sub(life[i-1].time())
			if s.WalletsFinish != "" && states[i] == states[0] && waited > s.IDs+removalTime {
				s.seen.add(zeroStateKept)
			}
		}
	}

	for _, rec := range slices.Concat(o.run.logs("orders")...) {
		if strings.Contains(rec.result(), `"refunded"`) {
			s.seen.add(orderRefunded)
		}
	}
}

// routedCommand is a command or a timer that an entry stores.
type routedCommand struct {
	envelope.Send
	cause    record
	from, to address
	id       string
}

// routedBy returns the commands and timers that the entries of service store.
func (r *run) routedBy(service string) (all []routedCommand) {
	for _, rec := range slices.Concat(r.logs(service)...) {
		for _, name := range rec.Entry.Routes {
			sends, _ := rec.Entry.SendsOf(name)
			for n, send := range sends {
				all = append(all, routedCommand{
					Send: send, cause: rec, from: address{service, rec.Key}, to: address{send.Service, send.To},
					id: envelope.RoutedID(service, name, rec.Key, rec.row(), n, send.Due != 0),
				})
			}
		}
	}
	return all
}

// recordOf returns the first record of a that has answered the request or the delivery with id.
func (r *run) recordOf(a address, id string) (record, bool) {
	for _, rec := range r.log(a) {
		if hasID(rec.ID, id) {
			return rec, true
		}
	}
	return record{}, false
}

// hasID reports whether stored is the ID that an entry gets for id, whether it is accepted or rejected.
func hasID(stored, id string) bool { return stored == id || stored == id+envelope.RejectedSuffix }

// isTimer reports whether id is that of a timer, and not of its reply.
func isTimer(id string) bool {
	return strings.HasPrefix(id, envelope.TimerPrefix) && !strings.HasSuffix(id, envelope.ReplySuffix)
}
