package servicesim

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/service/facts"
	"github.com/goferry/goferry/internal/service/route"
)

// sightings counts the rare events of one history.
type sightings struct {
	mu       sync.Mutex
	times    map[rareEvent]int   // guarded by mu, like the fields below
	appliers map[string]*process // by the ID of an entry
	writes   map[writer]lastWrite
	returned map[string]bool // the routes that have returned

	sawNoDrop   map[writer]bool // by the key of the fact
	unprotected []unprotectedSend
}

// writer is a process as the writer of one key.
type writer struct {
	*process
	key address
}

// lastWrite is the latest commit of a writer.
type lastWrite struct {
	state  envelope.JSON
	cached bool // The state has a statement, and is not the writer's first, so the writer has a decoded copy.
}

func newSightings() *sightings {
	return &sightings{
		times: map[rareEvent]int{}, appliers: map[string]*process{},
		writes: map[writer]lastWrite{}, returned: map[string]bool{}, sawNoDrop: map[writer]bool{},
	}
}

func (s *sightings) add(event rareEvent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.times[event]++
}

func (s *sightings) watch(e engine) durable.LogEngine { return watchedEngine{e, s} }

// watchedEngine notes the rare events that leave no trace on the tape. It changes no call and no result.
type watchedEngine struct {
	engine
	seen *sightings
}

// holdsKeys reports whether the engine has the keys of a service, and not its timers, facts or progress.
func (e watchedEngine) holdsKeys() bool { return e.run.build(e.service, e.setup) != nil }

func (e watchedEngine) ReadLog(ctx context.Context, key string, ids []string) (durable.StoredLog, error) {
	log, err := e.engine.ReadLog(ctx, key, ids)
	if err == nil && e.holdsKeys() && len(ids) > 0 && log.Len > 0 { // Only the read before a commit has IDs.
		e.noteStaleState(key, log)
		e.noteDuplicate(key, ids[0], log)
	}
	if err == nil && strings.HasPrefix(key, "goferry:dropped:") {
		e.noteCutoffRead(key, log)
	}
	return log, err
}

// noteCutoffRead notes a process that first finds a route never dropped, and later finds that it has returned.
func (e watchedEngine) noteCutoffRead(key string, log durable.StoredLog) {
	e.seen.mu.Lock()
	defer e.seen.mu.Unlock()

	reader := writer{e.process, address{e.service, key}}
	if log.Len == 0 {
		e.seen.sawNoDrop[reader] = true
	} else if e.seen.sawNoDrop[reader] && strings.Contains(string(log.State), "resumed") {
		e.seen.times[cutoffChanged]++
	}
}

// noteStaleState notes a read that finds another statement than the one in the cache of the process.
func (e watchedEngine) noteStaleState(key string, log durable.StoredLog) {
	last := e.useLastWrite(key)
	stored := parse[envelope.Head](log.State).State
	if last.cached && hasStatement(stored) && stored != last.state {
		e.seen.add(cachedStateStale)
	}
}

// useLastWrite returns the last commit of the process to key. A decoded copy serves only one attempt.
func (e watchedEngine) useLastWrite(key string) lastWrite {
	e.seen.mu.Lock()
	defer e.seen.mu.Unlock()

	w := writer{e.process, address{e.service, key}}
	last, wrote := e.seen.writes[w]
	if wrote {
		e.seen.writes[w] = lastWrite{state: last.state}
	}
	return last
}

func hasStatement(state envelope.JSON) bool { return strings.Contains(string(state), `"Statement"`) }

// noteDuplicate notes a delivery with the given ID that another process has already applied.
func (e watchedEngine) noteDuplicate(key, id string, log durable.StoredLog) {
	_, isDelivery := envelope.SenderOf(id)
	found := slices.ContainsFunc(log.Found, func(entry durable.StoredEntry) bool { return hasID(entry.ID, id) })
	if !isDelivery || !found {
		return
	}

	e.seen.mu.Lock()
	applier := e.seen.appliers[id]
	e.seen.mu.Unlock()
	if applier == e.process { // It is looking for its own commit, whose reply was lost.
		return
	}

	e.seen.add(deliveryRepeated)
	window := e.run.windowOf(e.service)
	if rec, ok := e.run.recordOf(address{e.service, key}, id); ok && window > 0 && time.Since(rec.committed) > window {
		e.seen.add(deliveryRepeatedLate)
	}
}

func (e watchedEngine) CommitLog(
	ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry,
) (backends.Fence, []backends.Mark, error) {
	fence, marks, err := e.engine.CommitLog(ctx, key, fence, state, added)
	if hint.Of(ctx).Unread {
		e.noteSkippedRead(key, err)
	}

	view, isDrop := strings.CutPrefix(key, "goferry:dropped:")
	switch {
	case err != nil:
	case e.holdsKeys():
		e.noteEntries(key, *parse[envelope.Head](state), added)
		e.noteUnprotected(key, len(added), marks)
	case isDrop:
		name := strings.TrimPrefix(view, envelope.RoutePrefix)
		drop := parse[facts.Drop]([]byte(parse[envelope.Head](state).State))
		if drop.Resumed != 0 {
			e.noteProtected(name)
		}
		if e.service == erase.StartsOf("orders") {
			e.noteDrop(name, *drop)
		}
	}
	return fence, marks, err
}

// noteSkippedRead notes the result of a commit that has started from a cached head.
func (e watchedEngine) noteSkippedRead(key string, err error) {
	last := e.useLastWrite(key)
	switch {
	case err == nil:
		e.seen.add(cachedHeadUsed)
	case errors.Is(err, backends.ErrCommitted):
		if last.cached {
			e.seen.add(cachedStateSpent)
		}
	case failure.IsConflict(err):
		e.seen.add(cachedHeadStale)
	}
}

// noteEntries remembers a commit to a key, and notes the timers that it applies for a build without routes.
func (e watchedEngine) noteEntries(key string, head envelope.Head, added []durable.StoredEntry) {
	e.seen.mu.Lock()
	defer e.seen.mu.Unlock()

	w := writer{e.process, address{e.service, key}}
	_, wrote := e.seen.writes[w]
	e.seen.writes[w] = lastWrite{state: head.State, cached: wrote && hasStatement(head.State)}

	for _, entry := range added {
		e.seen.appliers[strings.TrimSuffix(entry.ID, envelope.RejectedSuffix)] = e.process

		sender, _ := envelope.SenderOf(entry.ID)
		if isTimer(entry.ID) && len(e.run.build(sender, e.setup).routes()) == 0 {
			e.seen.times[leftoverTimerFired]++
		}
	}
}

// noteDrop notes the drop or the return of a route of the orders, unless that route has never sent anything.
func (e watchedEngine) noteDrop(name string, drop facts.Drop) {
	var sent, repeatable bool
	for _, d := range e.run.routedBy("orders") {
		if d.Route == name {
			sent = true
			repeatable = repeatable || e.run.isRepeatable(d)
		}
	}

	switch {
	case !sent:
		return
	case drop.Resumed == 0:
		e.seen.add(routeDropped)
		return
	}

	e.seen.add(routeReturned)
	if repeatable {
		e.seen.add(routeReturnedLate)
	}

	e.seen.mu.Lock()
	defer e.seen.mu.Unlock()
	e.seen.returned[name] = true
	if len(e.seen.returned) > 1 {
		e.seen.times[twoRoutesReturned]++
	}
}

// isRepeatable reports whether the store still has the entry that has sent d, but no longer the ID of d.
func (r *run) isRepeatable(d routedCommand) bool {
	_, applied := r.recordOf(d.to, d.id)
	if !applied || len(r.lookUp(d.to, d.id, d.id+envelope.RejectedSuffix)) > 0 {
		return false
	}

	return r.stillHas(d.from, d.cause)
}

// stillHas reports whether rec is in the log of a, and has not been trimmed.
func (r *run) stillHas(a address, rec record) bool {
	found := r.lookUp(a, rec.ID)
	return len(found) > 0 && !found[0].Trimmed && found[0].Pos == rec.Offset
}

// lookUp returns the entries of a with these IDs that the store has now.
func (r *run) lookUp(a address, ids ...string) []durable.StoredEntry {
	shared, _ := r.engines.Load(a.service)
	return must(shared.(durable.LogEngine).ReadLog(context.Background(), a.key, ids)).Found
}

func (e watchedEngine) ListBehind(ctx context.Context, view string, parked bool, from string) ([]string, string, error) {
	keys, next, err := e.engine.ListBehind(ctx, view, parked, from)

	name, isRoute := strings.CutPrefix(view, envelope.RoutePrefix)
	if !isRoute || len(keys) == 0 {
		return keys, next, err
	}

	hasRoute := slices.ContainsFunc(e.run.build(e.service, e.setup).routes(), func(r route.Route) bool { return r.Name == name })
	waits := func(d routedCommand) bool {
		_, applied := e.run.recordOf(d.to, d.id)
		return d.Route == name && d.Due == 0 && !applied
	}
	if !hasRoute && slices.ContainsFunc(e.run.routedBy(e.service), waits) {
		e.seen.add(leftoverCommandFound)
	}
	return keys, next, err
}
