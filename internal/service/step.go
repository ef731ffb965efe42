package service

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/deepcopy"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/relay"
)

// stream is the value that the fold reads, steps and commits: the log of a key with its decoded state. Every attempt of
// the fold has its own state, so evolve may modify it.
type stream struct {
	envelope.Log
	state any
	// encoded is the JSON of state, if the last step has encoded and decoded the state. It is empty if that round trip
	// was skipped because it would change nothing: see [Model.apply].
	encoded envelope.JSON
	// stateErr says why the state after the last step cannot be stored. The commit then fails with a permanent
	// error, which makes the ferry split the batch.
	stateErr error

	unread bool  // The log came from Service.guess, and not from a read of the store.
	unused bool  // No entry has had an effect: see [leavesUnused]. It is false unless the service removes keys.
	floor  int64 // the earliest time that the next entry may have: see [starts]

	waitingSince time.Time // of the first command that this attempt has appended, or zero
}

// stepResult is the result of one request: the row with its ID, or the reason why none was stored.
type stepResult struct {
	row envelope.Row
	err error
}

var (
	// errOutOfOrder is the error of a request whose predecessor, request.after, is not in the log.
	errOutOfOrder = errors.New("goferry: an earlier message to this key has not been applied")
	// errOutboxFull means that a command must wait because too many messages are undelivered. stepResult.row then has
	// the entry that was not appended: see [Service.waitForOutbox]. Normally the service waits and submits the command
	// again. A caller sees the error only if an earlier request of the same SubmitAll has failed, which is why it wraps
	// ErrSkipped.
	errOutboxFull = fmt.Errorf("%w, and too many messages are undelivered", ErrSkipped)
)

// step is the Step of the fold. It appends the entry for r to cur, unless r is a duplicate or fails, and reports
// whether it did.
//
// step does not recover from a panic of evolve, which may have damaged the state. The fold recovers, and the
// ferry runs the batch again without this request.
//
// A rejection by decide is an entry like any other. Any other failure of r stores nothing and is part of the result,
// so that the rest of the batch can still be committed. Only a state that cannot be stored fails the commit.
func (s *Service) step(cur stream, r request) (stream, stepResult, bool) {
	// The commit is going to fail, so deciding further requests on this state would be wasted.
	if cur.stateErr != nil {
		return cur, stepResult{err: cur.stateErr}, false
	}

	// checkPreconditions also updates r.link and r.staged, which a duplicate needs too, so it runs first. Its error
	// applies only to a new request, and is returned further down.
	preconditionErr := r.checkPreconditions(cur.Log)

	if row, duplicate := r.find(cur.Log, r.id); duplicate {
		return cur, stepResult{row: row}, false
	}
	if r.isReply() && cur.Len == 0 {
		// The sender was removed after it sent the command. The reply must not recreate it.
		return cur, stepResult{}, false
	}

	// A message must not overtake an earlier one from the same sender, whose batch may have failed.
	if r.after != "" {
		if _, applied := r.find(cur.Log, r.after); !applied {
			return cur, stepResult{err: errOutOfOrder}, false
		}
	}
	if r.lease.Expired() {
		// The log lacks the ID, but with an expired lease that does not prove that the delivery is new. The delivery
		// may have been applied, and retention may have forgotten its ID since.
		return cur, stepResult{err: relay.ErrExpired}, false
	}
	if preconditionErr != nil {
		return cur, stepResult{err: preconditionErr}, false
	}

	row, events, err := s.newRow(cur, r)
	if err != nil {
		return cur, stepResult{err: err}, false
	}

	if r.staged != nil { // Only a caller's command is subject to backpressure.
		// A command that may already have been written must get its result, so it is not sent back to wait.
		mayWait := !r.waitedForOutbox && !r.staged.mayBeWritten.Load()
		if mayWait && s.couriers.Full(r.To, row.Entry) {
			return cur, stepResult{row: row, err: errOutboxFull}, false
		}
		r.staged.record(row)

		if cur.waitingSince.IsZero() {
			cur.waitingSince = r.waitingSince
		}
	}

	cur.unused = cur.unused && leavesUnused(row)
	cur.State.Deleted = cur.State.Deleted && len(events) == 0 // Events start a deleted key again.
	cur.Log = cur.Append(row.ID, row.Entry, cur.State)
	cur.floor = row.Entry.Time
	cur.state, cur.encoded, cur.stateErr = s.model.apply(cur.state, events)
	return cur, stepResult{row: row}, true
}

// newRow returns the row that r would add to cur, and its decoded events. The entry includes the messages and
// the routed commands that it sends.
func (s *Service) newRow(cur stream, r request) (envelope.Row, []any, error) {
	newEntry := s.model.newEntry
	if r.targetsDeletedKey(cur.Log) {
		newEntry = s.model.newEntryForDeletedKey
	}
	entry, events, err := newEntry(cur.state, r)
	if err != nil {
		return envelope.Row{}, nil, err
	}

	// Add what depends on the log and on the delivery, and not on the command.
	entry.Time = max(entry.Time, cur.floor)
	entry.Unused = cur.unused && cur.Len > 0 && len(events) == 0
	entry.Witness = r.lease.Witness()
	entry.Epoch = s.heads.Epoch()

	row := envelope.Row{Pos: cur.Len, ID: r.id, Entry: &entry}
	if r.routed && entry.Rejection != "" {
		// Record the rejection in the ID too. A trim removes the entry but keeps its ID, so the sender can still learn
		// of the rejection.
		row.ID += envelope.RejectedSuffix
	}

	// The rules of the routes run last, because they must see the final ID and time.
	err = s.router.Stamp(r.To, row)
	return row, events, err
}

// apply returns the state after the events of one entry, as it would be read from the store. That way it does
// not matter which entries share a commit.
//
// The result encoded is the JSON of the state. It is empty if encoding and decoding would not change the state, in
// which case apply skips both. If the state cannot be stored and read back, apply returns it as evolve left it, with an
// error.
func (m *Model) apply(state any, events []any) (next any, encoded envelope.JSON, err error) {
	for _, event := range events {
		state = m.Evolve(state, event)
	}

	if m.preserved(state) {
		return state, "", nil
	}
	return m.roundTrip(state)
}

// newEntry returns the entry for r with its messages, and leaves state unchanged. It decodes the returned events
// from the entry, so that evolve sees exactly what it will see in a rebuild. A panic of decide or of Messages is
// returned as an error.
func (m *Model) newEntry(state any, r request) (entry envelope.Entry, events []any, err error) {
	defer failure.Recover(&err)

	entry = envelope.Entry{Time: time.Now().UnixMicro(), From: r.from, Command: r.Command, Metadata: r.Metadata}
	if r.Command.Data == "" {
		entry.Events = r.Compensation // There is nothing to decide: the request brings its events, if any.
	} else {
		entry.Events, err = m.decideEncoded(state, r.Command)
		if err != nil {
			entry, err = m.recordRejection(entry, r, err)
			return entry, nil, err
		}
	}

	events, err = convertAll(entry.Events, m.Events.readBack)
	if err != nil {
		return entry, nil, err
	}

	entry.Messages, err = m.encodeMessages(r.To, events)
	return entry, events, err
}

// decideEncoded calls decide with an encoded command, and returns its events encoded.
func (m *Model) decideEncoded(state any, encoded envelope.Value) ([]envelope.Value, error) {
	command, err := m.Commands.readBack(encoded)
	if err != nil {
		return nil, err
	}

	// Only events may change the state, so decide gets a copy.
	state, err = m.copyState(state)
	if err != nil {
		return nil, err
	}

	events, err := m.Decide(state, command)
	if err != nil {
		return nil, err
	}
	return convertAll(events, m.Events.Encode)
}

// copyState returns a copy of state that shares no mutable memory with it.
func (m *Model) copyState(state any) (any, error) {
	if m.flat {
		return state, nil
	}
	if copied, complete := deepcopy.Copy(state); complete {
		return copied, nil
	}

	// Memory behind unexported fields, as in a big.Int, can be copied only through the codec.
	copied, _, err := m.roundTrip(state)
	return copied, err
}

// recordRejection handles an error from deciding r. If err has a goferry.Rejection, it returns the entry that
// stores the rejection and sends any compensation of r back to the sender. It returns any other error unchanged.
func (m *Model) recordRejection(entry envelope.Entry, r request, err error) (envelope.Entry, error) {
	rejection, isRejection := m.RejectionOf(err)
	if !isRejection {
		return entry, err
	}
	if rejection == "" { // In an entry, the empty text means that the command was accepted.
		return entry, fmt.Errorf("%w: decide returned an empty Rejection", backends.ErrInvalid)
	}

	entry = envelope.Rejected(entry.Time, r.from, r.Message, strings.ToValidUTF8(rejection, "\uFFFD"))
	if text := err.Error(); text != rejection { // decide has wrapped the rejection.
		entry.Detail = strings.ToValidUTF8(text, "\uFFFD")
	}
	return entry, nil
}
