package stuck

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"

	"github.com/goferry/goferry/internal/service/envelope"
)

// Stored is an entry of a service, and Value a command or an event in it.
type (
	Stored = envelope.Entry
	Value  = envelope.Value
)

// TimersView is the name of the checkpoint of a bucket of timers.
const TimersView = envelope.TimersView

// TimersOf returns the namespace with the timers of service.
func TimersOf(service string) string { return envelope.TimersOf(service) }

// Command is a message, a routed command or a timer in an entry that the view's checkpoint has not passed.
//
// An entry may store nothing for a route, which then computes its commands on delivery. One Command with an empty
// ID stands for all of those.
type Command struct {
	View   string `json:"view"`
	Key    string `json:"key"`
	Offset int64  `json:"offset"`
	envelope.Timer
	// Time is that of the entry, in Unix microseconds.
	Time int64 `json:"-"`
}

// IDs returns the IDs under which the destination may have decided c.
func (c Command) IDs() []string { return []string{c.ID, c.ID + envelope.RejectedSuffix} }

// Outbox is the undelivered commands of one view of a namespace. The view is [View], or one that is [Routed].
type Outbox struct {
	Store           envelope.Store
	Namespace, View string
}

// Each visits the commands of all keys, until visit fails.
//
// Timers move from buckets of a higher level to those of a lower one. So Each lists the buckets once per level,
// from the top. A timer that moves meanwhile may be visited twice, but is not missed.
func (o Outbox) Each(ctx context.Context, visit func(Command) error) error {
	for level := envelope.TopLevel; level >= 0; level-- {
		for key, err := range o.Store.Behind(ctx, o.View) {
			if err == nil && (o.View != TimersView || envelope.SlotOf(key).Level == level) {
				err = o.EachOf(ctx, key, visit)
			}
			if err != nil {
				return err
			}
		}

		if o.View != TimersView {
			break // Only timers have levels.
		}
	}
	return nil
}

// EachOf visits the commands of key, until visit fails.
func (o Outbox) EachOf(ctx context.Context, key string, visit func(Command) error) error {
	log, readErr := envelope.ReadMarks(ctx, o.Store, key) // After an error the log is empty.
	mark, _ := log.Mark(o.View)

	for row, err := range o.Store.Entries(ctx, key, mark.Shown, log.Len) {
		if err != nil {
			return err
		}
		commands, err := o.commands(key, row)
		if err != nil {
			return err
		}

		for _, c := range commands {
			c.From = cmp.Or(c.From, key)
			if err := visit(Command{View: o.View, Key: key, Offset: row.Pos, Timer: c, Time: row.Entry.Time}); err != nil {
				return err
			}
		}
	}
	return readErr
}

// commands returns what the view has to deliver for one entry of key. An [envelope.Timer] has the fields for all
// three kinds of command.
func (o Outbox) commands(key string, row envelope.Row) (all []envelope.Timer, err error) {
	sends, stored := row.Entry.SendsOf(strings.TrimPrefix(o.View, envelope.RoutePrefix))

	switch {
	case o.View == TimersView:
		// Each entry of a bucket is one timer.
		all = make([]envelope.Timer, 1)
		err = json.Unmarshal([]byte(row.Entry.Command.Data), &all[0])

	case o.View == View:
		for n, m := range row.Entry.Messages {
			send := envelope.Send{Service: o.Namespace, To: m.To, Command: m.Command, IfRejected: m.Compensation}
			all = append(all, envelope.Timer{ID: envelope.MessageID(key, row, n), Send: send})
		}

	case !stored:
		// The route has yet to compute its commands: see [Command].
		all = make([]envelope.Timer, 1)

	default:
		for n, send := range sends {
			all = append(all, envelope.Timer{ID: envelope.RoutedID(o.Namespace, send.Route, key, row, n, send.Due != 0), Send: send})
		}
	}
	return all, err
}
