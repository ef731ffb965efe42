package service

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/deepcopy"
	"github.com/goferry/goferry/internal/service/relay"
)

// request is the input of a lane: a caller's command, a message, a compensation, or with neither
// command nor events, a request to store the state. The fold may step it several times, once per attempt, and
// its ID makes sure that it is appended at most once. It is passed by value, so what must survive from one
// attempt to the next, or reach the caller, is behind a pointer.
type request struct {
	envelope.Message
	id    string
	from  string // the sender of a message
	after string // the ID of a message that must be applied first, if any
	// routed is set for the command of a route, whose ID gets a suffix if it is rejected.
	routed bool
	lease  relay.Lease // of a delivery

	link   *link  // nil unless SubmitAll has queued it with others
	offset *int64 // that its entry must get, if any

	// staged is set once an attempt has made an entry of a caller's command. That attempt's write
	// may still arrive after decide has failed in a later one.
	staged *atomic.Bool
	// admitted is set once a caller's command has waited for room for its messages.
	admitted bool
}

func (r request) key() string   { return r.To }
func (r request) ident() string { return r.id }

func (r request) refs() (ids []string) {
	if r.routed {
		ids = append(ids, r.id+envelope.RejectedSuffix)
	}
	if r.after != "" {
		ids = append(ids, r.after)
	}
	if r.routed && r.after != "" {
		ids = append(ids, r.after+envelope.RejectedSuffix)
	}
	if r.answers() && r.Cause.ID != "" {
		ids = append(ids, r.Cause.ID)
	}
	return r.link.refs(ids)
}

// answers reports whether r is the reply to a routed command or a timer.
func (r request) answers() bool {
	return r.Command.Data == "" && strings.HasSuffix(r.id, envelope.ReplySuffix)
}

// find returns the entry with the ID of r or of its predecessor.
func (r request) find(log envelope.Log, id string) (envelope.Row, bool) {
	if r.routed {
		return envelope.FindRouted(log, id)
	}
	return log.Find(id)
}

// reply is the entry with the ID of a request, or the reason why none was stored.
type reply struct {
	row envelope.Row
	err error
}

// stream is the record of the fold. Every attempt decodes its own state, so evolve may modify it.
type stream struct {
	envelope.Log
	state   any
	encoded envelope.JSON // what state was decoded from, if the last step had to encode it
	invalid error         // why the last step's state cannot be stored; the commit then splits the batch
	unread  bool          // The log came from the cache of heads.
	unused  bool          // No entry has had an effect: see [leavesUnused]. It is false unless keys are removed.
	floor   int64         // the earliest time for the next entry: see [starts]
}

var (
	errOutOfOrder = errors.New("goferry: an earlier message to this key has not been applied")
	// errNoRoom comes with the entry that was not appended: see [Service.admitRequest]. A caller gets
	// it only if an earlier request of its SubmitAll has failed.
	errNoRoom = fmt.Errorf("%w, and too many messages are undelivered", ErrSkipped)
)

// step folds one request into cur. A panic of evolve may have damaged the state, so it is left to
// the fold, which runs the batch again without this request.
func (s *Service) step(cur stream, r request) (stream, reply, bool) {
	if cur.invalid != nil {
		return cur, reply{err: cur.invalid}, false
	}
	unmet := r.precondition(cur.Log)
	if row, ok := r.find(cur.Log, r.id); ok || r.answers() && cur.Len == 0 { // A reply does not recreate a removed key.
		return cur, reply{row: row}, false
	}
	if r.after != "" {
		if _, ok := r.find(cur.Log, r.after); !ok {
			return cur, reply{err: errOutOfOrder}, false
		}
	}
	if r.lease.Expired() {
		return cur, reply{err: relay.ErrExpired}, false
	}
	if unmet != nil {
		return cur, reply{err: unmet}, false
	}
	row, events, err := s.newRow(cur, r)
	if err != nil {
		return cur, reply{err: err}, false
	}
	if r.staged != nil { // It is a caller's. Once it may have been written, it must get its answer.
		if !r.admitted && !r.staged.Load() && s.couriers.Full(r.To, row.Entry) {
			return cur, reply{row, errNoRoom}, false
		}
		r.staged.Store(true)
	}
	cur.unused = cur.unused && leavesUnused(row)
	cur.State.Deleted = cur.State.Deleted && len(events) == 0
	cur.Log, cur.floor = cur.Append(row.ID, row.Entry, cur.State), row.Entry.Time
	cur.state, cur.encoded, cur.invalid = s.model.apply(cur.state, events)
	return cur, reply{row: row}, true
}

// newRow returns the row that r would add to cur, with all that it sends, and its events.
func (s *Service) newRow(cur stream, r request) (envelope.Row, []any, error) {
	prepare := s.model.prepare
	if cur.State.Deleted && r.delivered() || r.answers() && r.Cause.Erased(cur.Log) {
		prepare = s.model.prepareDeleted
	}
	entry, events, err := prepare(cur.state, r)
	if err != nil {
		return envelope.Row{}, nil, err
	}
	if r.routed && entry.Rejection != "" {
		r.id += envelope.RejectedSuffix
	}
	entry.Time = max(entry.Time, cur.floor)
	entry.Unused = cur.unused && cur.Len > 0 && len(events) == 0
	entry.Witness = r.lease.Witness()
	row := envelope.Row{Pos: cur.Len, ID: r.id, Entry: &entry}
	return row, events, s.router.Stamp(r.To, row)
}

// apply returns the state after an entry as it would be read from the store, so that it does not
// matter which entries share a commit. encoded is empty if JSON preserves the state anyway. If the
// state cannot be stored and read back, it is returned as evolve left it, with an error.
func (m *Model) apply(state any, events []any) (next any, encoded envelope.JSON, err error) {
	for _, event := range events {
		state = m.Evolve(state, event)
	}
	if m.preserved(state) {
		return state, "", nil
	}
	return m.roundTrip(state)
}

// prepare returns the entry for r, and leaves state unchanged. The events are decoded from the
// entry, so that evolve sees exactly what a rebuild will.
func (m *Model) prepare(state any, r request) (entry envelope.Entry, events []any, err error) {
	defer failure.Recover(&err)
	entry = envelope.Entry{Time: time.Now().UnixMicro(), From: r.from, Command: r.Command, Metadata: r.Metadata}
	if r.Command.Data == "" {
		entry.Events = r.Compensation
	} else if entry.Events, err = m.decideEncoded(state, r.Command); err != nil {
		entry, err = m.rejected(entry, r, err)
		return entry, nil, err
	}
	if events, err = convertAll(entry.Events, m.Events.readBack); err != nil {
		return entry, nil, err
	}
	entry.Messages, err = m.outgoing(r.To, events)
	return entry, events, err
}

func (m *Model) decideEncoded(state any, encoded envelope.Value) ([]envelope.Value, error) {
	command, err := m.Commands.readBack(encoded)
	if err != nil {
		return nil, err
	}
	if state, err = m.copyState(state); err != nil { // Only events may change the state.
		return nil, err
	}
	events, err := m.Decide(state, command)
	if err != nil {
		return nil, err
	}
	return convertAll(events, m.Events.Encode)
}

// copyState returns a copy that shares nothing with state. Memory behind unexported fields, as in
// a big.Int, can be copied only through the codec.
func (m *Model) copyState(state any) (any, error) {
	if m.flat {
		return state, nil
	}
	if copied, complete := deepcopy.Copy(state); complete {
		return copied, nil
	}
	copied, _, err := m.roundTrip(state)
	return copied, err
}

// rejected records err in entry if it is a rejection, together with the compensation of r.
func (m *Model) rejected(entry envelope.Entry, r request, err error) (envelope.Entry, error) {
	rejection, ok := m.RejectionOf(err)
	if !ok {
		return entry, err
	}
	if rejection == "" {
		return entry, fmt.Errorf("%w: decide returned an empty Rejection", backends.ErrInvalid)
	}
	entry = envelope.Rejected(entry.Time, r.from, r.Message, strings.ToValidUTF8(rejection, "\uFFFD"))
	if text := err.Error(); text != rejection {
		entry.Detail = strings.ToValidUTF8(text, "\uFFFD")
	}
	return entry, nil
}
