package ctl

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/service/stuck"
)

// showJSON is what show -json prints. That of timers has no state and no entries.
type showJSON struct {
	State    json.RawMessage `json:"state,omitempty"`
	Entries  []entryJSON     `json:"entries,omitempty"`
	Commands []stuck.Command `json:"commands"`
	More     int             `json:"more"` // So many are not in Commands, because of -limit.
}

type entryJSON struct {
	Offset int64  `json:"offset"`
	ID     string `json:"id"`
	*stuck.Stored
}

func show(ctx context.Context, s *session) error {
	kind, key, err := s.serviceKey(ctx)
	if err != nil {
		return err
	}
	if kind == "" {
		return showRecord(ctx, s)
	}
	log, err := key.Read(ctx)
	if err != nil {
		return err
	}
	out := showJSON{State: json.RawMessage(log.State.State), Commands: []stuck.Command{}}
	for row, err := range key.Store.Entries(ctx, key.Name, max(log.First, log.Len-cmp.Or(int64(s.Int("limit")), log.Len)), log.Len) {
		if err != nil {
			return err
		}
		out.Entries = append(out.Entries, entryJSON{row.Pos, row.ID, row.Entry})
	}
	for _, mark := range log.Marks {
		if err == nil && (mark.View == stuck.View || stuck.Routed(mark.View)) {
			err = stuck.Outbox{Store: key.Store, Namespace: kind, View: mark.View}.EachOf(ctx, key.Name, out.adder(ctx, s, nil))
		}
	}
	return out.print(s, err)
}

func timers(ctx context.Context, s *session) error {
	if s.hasOnlyRecords(ctx) { // The empty list is true, so this is no error.
		fmt.Fprintln(s.Root().ErrWriter, adviceForRecords["timers"])
	}

	out := showJSON{Commands: []stuck.Command{}}
	views, err := s.views(ctx)
	for _, v := range views {
		if err == nil && v.View == stuck.TimersView {
			err = v.outbox().Each(ctx, out.adder(ctx, s, s.args))
		}
	}
	return out.print(s, err)
}

// adder returns a function that adds an undelivered command, if it is from or to one of keys or there are none.
func (out *showJSON) adder(ctx context.Context, s *session, keys []string) func(stuck.Command) error {
	return func(c stuck.Command) error {
		if len(keys) > 0 && !slices.Contains(keys, c.From) && !slices.Contains(keys, c.To) {
			return nil
		}
		if c.ID != "" && c.Due <= time.Now().Unix() { // Deliveries go on beyond a checkpoint that is stuck.
			if to, err := s.Store.Kind(c.Service).(durable.LogEngine).ReadLog(ctx, c.To, c.IDs()); err != nil || len(to.Found) > 0 {
				return err
			}
		}
		out.Commands = append(out.Commands, c)
		return nil
	}
}

// print prints the commands that are due first, unless there is an error.
func (out *showJSON) print(s *session, err error) error {
	if err != nil {
		return err
	}
	slices.SortStableFunc(out.Commands, func(a, b stuck.Command) int { return cmp.Compare(a.Due, b.Due) })
	if limit := s.Int("limit"); limit > 0 && len(out.Commands) > limit {
		out.Commands, out.More = out.Commands[:limit], len(out.Commands)-limit
	}
	return s.print(out, out.text)
}

func (out *showJSON) text(w io.Writer) {
	if out.State != nil {
		fmt.Fprintf(w, "state %s\n\nOFFSET\tTIME\tID\tCOMMAND\tRESULT\n", out.State)
		for _, e := range out.Entries {
			result := values(e.Events...)
			if e.Rejection != "" {
				result = fmt.Sprintf("rejected: %q", e.Rejection)
			}
			fmt.Fprintf(w, "%d\t%s\t%q\t%s\t%s\n", e.Offset, timeOf(e.Time/1e6), e.ID, values(e.Command), result)
		}
		fmt.Fprintln(w)
	}
	fmt.Fprintln(w, "VIEW\tKEY\tOFFSET\tDUE\tFROM\tTO\tUNDELIVERED COMMAND\tIF REJECTED")
	for _, c := range out.Commands {
		command := fmt.Sprintf("%s %q\t%s\t%s", c.Service, c.To, values(c.Command), values(c.IfRejected...))
		if c.ID == "" {
			command = "?\tnot stored: the route's rule will decide"
		}
		fmt.Fprintf(w, "%s\t%q\t%d\t%s\t%q\t%s\n", c.View, c.Key, c.Offset, timeOf(c.Due), c.From, command)
	}
	if out.More > 0 {
		fmt.Fprintf(w, "and %d more: -limit 0 lists all\n", out.More)
	}
}

func values(all ...stuck.Value) (text string) {
	for _, v := range all {
		text += " " + strings.TrimSpace(v.Type+" "+string(v.Data))
	}
	return cmp.Or(strings.TrimSpace(text), "-")
}

func timeOf(unix int64) string {
	if unix == 0 {
		return "-"
	}
	return time.Unix(unix, 0).UTC().Format(time.RFC3339)
}
