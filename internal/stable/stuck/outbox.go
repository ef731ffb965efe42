package stuck

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"

	"github.com/goferry/goferry/internal/envelope"
)

// Stored is an entry of a service, and Value a command or an event in it.
type (
	Stored = envelope.Entry
	Value  = envelope.Value
)

// TimersView is the name of the checkpoint of a slot of timers.
const TimersView = envelope.TimersView

// TimersOf returns the namespace with the timers of service.
func TimersOf(service string) string { return envelope.TimersOf(service) }

// Command is a message, a routed command or a timer in an entry that its view has not passed. One without
// an ID stands for whatever a route will compute from an entry that stores nothing for it.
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

// Outbox is a view of a namespace: [View], or one that is [Routed].
type Outbox struct {
	Store           envelope.Store
	Namespace, View string
}

// Each visits the commands of all keys, until visit fails. It lists slots once for each level, from the
// top, so a timer that moves meanwhile may come twice but is not missed.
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
			break
		}
	}
	return nil
}

// EachOf visits the commands of key, until visit fails.
func (o Outbox) EachOf(ctx context.Context, key string, visit func(Command) error) error {
	log, err := envelope.ReadMarks(ctx, o.Store, key)
	mark, _ := log.Mark(o.View)
	for row, err := range o.Store.Entries(ctx, key, mark.Shown, log.Len) {
		var all []envelope.Timer
		if err == nil {
			all, err = o.commands(key, row)
		}
		for i := 0; i < len(all) && err == nil; i++ {
			all[i].From = cmp.Or(all[i].From, key)
			err = visit(Command{o.View, key, row.Pos, all[i], row.Entry.Time})
		}
		if err != nil {
			return err
		}
	}
	return err
}

func (o Outbox) commands(key string, row envelope.Row) (all []envelope.Timer, err error) {
	switch sends, stored := row.Entry.SendsOf(strings.TrimPrefix(o.View, envelope.RoutePrefix)); {
	case o.View == TimersView:
		all = make([]envelope.Timer, 1)
		err = json.Unmarshal([]byte(row.Entry.Command.Data), &all[0])
	case o.View == View:
		for n, m := range row.Entry.Messages {
			send := envelope.Send{Service: o.Namespace, To: m.To, Command: m.Command, IfRejected: m.Compensation}
			all = append(all, envelope.Timer{ID: envelope.MessageID(key, row, n), Send: send})
		}
	case !stored:
		all = make([]envelope.Timer, 1)
	default:
		for n, send := range sends {
			all = append(all, envelope.Timer{ID: envelope.RoutedID(o.Namespace, send.Route, key, row, n, send.Due != 0), Send: send})
		}
	}
	return all, err
}
