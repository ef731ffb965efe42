package ctl

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/backends/durable"
)

// recordKinds returns those of kinds that have records.
func (s *session) recordKinds(ctx context.Context, kinds []string) ([]string, error) {
	var found []string
	for _, kind := range kinds {
		keys, _, err := s.Store.Kind(kind).List(ctx, durable.AllKeys, "")
		if err != nil {
			return nil, err
		}
		if len(keys) > 0 {
			found = append(found, kind)
		}
	}
	return found, nil
}

// kindsWithRecord returns the chosen kinds that have a record for key.
func (s *session) kindsWithRecord(ctx context.Context, key string) ([]string, error) {
	kinds, err := s.chosen(ctx)
	if err != nil {
		return nil, err
	}

	var found []string
	for _, kind := range kinds {
		record, err := readAnyRecord(ctx, s.Store.Kind(kind), key)
		if err != nil {
			return nil, err
		}
		if record.Fence != 0 {
			found = append(found, kind)
		}
	}
	return found, nil
}

// hasOnlyRecords reports whether every chosen kind is known to have records and no logs. It only selects the words of
// a message, so an error of the store counts as no.
func (s *session) hasOnlyRecords(ctx context.Context) bool {
	kinds, err := s.chosen(ctx)
	if err != nil || len(kinds) == 0 {
		return false
	}

	withRecords, err := s.recordKinds(ctx, kinds)
	if err != nil || len(withRecords) < len(kinds) {
		return false
	}

	withLogs, err := s.logKinds(ctx, kinds)
	return err == nil && len(withLogs) == 0
}

// adviceForRecords says, for each command that needs logs, what to use for records.
var adviceForRecords = map[string]string{
	"delete":  "delete needs logs. To delete a record and its rows, call Delete of the kind's engine in your program",
	"trim":    "trim needs logs. To remove rows of a record, call RemoveRows of the kind's engine in your program",
	"drop":    "drop needs logs. Records have no checkpoints to drop: use status for the lag of their view",
	"discard": "discard needs logs. For records, use pending and show to see what waits, and make the view accept it",
	"reject":  "reject needs logs. Records have no messages: use pending and show to see what waits",
	"timers":  "timers needs logs. Records have no timers: use pending and show to see what waits",
	"retry":   "-view needs logs. The view of records has no name: select it with -kind",
	"unpark":  "-view needs logs. The view of records has no name: select it with -kind",
	"copy":    "-remake needs logs. For records, copy without it, and then use rebuild",
}

// needsLogs adds the command's advice for records to err, which keeps its exit status.
func (s *session) needsLogs(err error) error {
	return fmt.Errorf("%w.\n%s", err, adviceForRecords[s.Command.Name])
}

// notFound returns the error for a first argument that has no log, or no record, according to what.
func (s *session) notFound(what string) error {
	return foundf("the store has no %s %s%s", what, quoteKey(s.args[0]), s.quotedHint(s.args[0]))
}

// missingLog returns the error of a command that needs a log for its first argument, and has found none.
func (s *session) missingLog(ctx context.Context) error {
	kinds, err := s.kindsWithRecord(ctx, s.args[0])
	isRecord := err == nil && len(kinds) > 0

	if isRecord || s.hasOnlyRecords(ctx) {
		return s.needsLogs(s.notFound("log"))
	}
	return s.notFound("log")
}
