package ctl

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
)

func inspectCommands() []*cli.Command {
	return []*cli.Command{{
		Name: "inspect", Usage: "print a key's sizes, checkpoints and failures, without payloads", ArgsUsage: "STORE KEY",
		Flags:  []cli.Flag{jsonFlag(), kindFlag(), limitFlag()},
		Action: on(inspect),
	}, {
		Name: "show", Usage: "print the state, latest entries and undelivered commands of a service's key, or a record and its rows, with payloads", ArgsUsage: "STORE KEY",
		Flags: []cli.Flag{jsonFlag(), kindFlag(), limitFlag()}, Action: on(show),
	}, {
		Name: "timers", Usage: "list the timers that have not fired, or those from or to a key, with payloads", ArgsUsage: "STORE [KEY]...",
		Flags: []cli.Flag{jsonFlag(), kindFlag(), limitFlag()}, Action: on(timers),
	}}
}

// inspectJSON is what inspect -json prints.
type inspectJSON struct {
	Key     string       `json:"key"`
	Records []recordJSON `json:"records"`
	Logs    []logJSON    `json:"logs"`
}

type recordJSON struct {
	Kind      string `json:"kind"`
	Fence     uint64 `json:"fence"`
	Pending   bool   `json:"pending"`
	BodyBytes int    `json:"bodyBytes"`
	ViewBytes int    `json:"viewBytes"`
	Rows      *int   `json:"rows"` // nil if they are in a user's table.
	Parked    bool   `json:"parked"`
	refusalJSON

	RowsInTable userTable `json:"rowsInTable,omitempty"`
}

type logJSON struct {
	Kind       string     `json:"kind"`
	Fence      uint64     `json:"fence"`
	Entries    int64      `json:"entries"`
	Trimmed    int64      `json:"trimmed"`
	StateBytes int        `json:"stateBytes"`
	Marks      []markJSON `json:"marks"`
}

type markJSON struct {
	View    string     `json:"view"`
	Fence   uint64     `json:"fence"`
	First   int64      `json:"first"`
	Shown   int64      `json:"shown"`
	Pending bool       `json:"pending"`
	Stall   *stallJSON `json:"stall,omitempty"`
	Lacks   []lackJSON `json:"lacks"`
	More    int64      `json:"more"` // So many are not in Lacks, because of -limit.
}

// lackJSON is an entry that a view lacks. It has a cause if its row was refused.
type lackJSON struct {
	Position int64  `json:"position"`
	Identity string `json:"identity"`
	Parked   bool   `json:"parked"`
	refusalJSON
}

func inspect(ctx context.Context, s *session) error {
	kinds, err := s.chosen(ctx)
	if err != nil {
		return err
	}
	out := inspectJSON{Key: s.args[0], Records: []recordJSON{}, Logs: []logJSON{}}
	for _, kind := range kinds {
		e := s.Store.Kind(kind)
		if err := out.addRecord(ctx, kind, e); err != nil {
			return err
		}
		if logs, ok := e.(durable.LogCopier); ok {
			if err := out.addLog(ctx, kind, logs, int64(s.Int("limit"))); err != nil {
				return err
			}
		}
	}
	if len(out.Records)+len(out.Logs) == 0 {
		return foundf("%s has no key %s%s", s.Store.Name, quoteKey(out.Key), s.quotedHint(out.Key))
	}
	return s.print(out, out.text)
}

func (out *inspectJSON) text(w io.Writer) {
	for _, r := range out.Records {
		fmt.Fprintf(w, "%s: a record of %d bytes, fence %d\n", r.Kind, r.BodyBytes, r.Fence)
		fmt.Fprintf(w, "  its view is %s: %s\n", orLate(r.Pending), r.viewSize())
		if r.Pending {
			fmt.Fprintf(w, "  %s\n", orParked(r.Parked, r.refusalJSON))
		}
	}
	for _, l := range out.Logs {
		fmt.Fprintf(w, "%s: a log of %d entries, %d of them trimmed, with a state of %d bytes, fence %d\n", l.Kind, l.Entries, l.Trimmed, l.StateBytes, l.Fence)
		for _, m := range l.Marks {
			fmt.Fprintf(w, "  the view %s is %s: its checkpoint is at %d, fence %d\n", m.View, orLate(m.Pending), m.Shown, m.Fence)
			if m.Stall != nil {
				fmt.Fprintf(w, "    %s\n", m.Stall)
			}
			for _, lacks := range m.Lacks {
				fmt.Fprintf(w, "    lacks %d\t%s\t%s\n", lacks.Position, failure.Quote(lacks.Identity), orParked(lacks.Parked, lacks.refusalJSON))
			}
			if m.More > 0 {
				fmt.Fprintf(w, "    and %d more: -limit 0 lists all\n", m.More)
			}
		}
	}
}

func (r recordJSON) viewSize() string {
	if r.Rows == nil {
		return r.RowsInTable.describe(r.Kind)
	}
	return fmt.Sprintf("%d bytes, %d rows", r.ViewBytes, *r.Rows)
}

func orParked(parked bool, why refusalJSON) string {
	if parked {
		return "parked, " + why.String()
	}
	return why.String()
}

func orLate(pending bool) string {
	if pending {
		return "late"
	}
	return "up to date"
}

func (out *inspectJSON) addRecord(ctx context.Context, kind string, e durable.Engine) error {
	held, err := readAnyRecord(ctx, e, out.Key)
	if err != nil || held.Fence == 0 {
		return err
	}
	view, err := e.View(ctx, out.Key)
	if err != nil {
		return err
	}
	record := recordJSON{
		Kind: kind, Fence: uint64(held.Fence), Pending: held.Behind, BodyBytes: len(held.Body), ViewBytes: len(view), Parked: held.Parked,
		RowsInTable: userTableOf(e),
	}
	if record.RowsInTable == "" {
		rows, err := countRows(ctx, e, out.Key)
		if err != nil {
			return err
		}
		record.Rows = &rows
	}
	if why := held.Refused(); why != nil {
		record.refusalJSON = refusal(*why)
	}
	out.Records = append(out.Records, record)
	return nil
}

func (out *inspectJSON) addLog(ctx context.Context, kind string, e durable.LogCopier, limit int64) error {
	held, err := e.ReadLog(ctx, out.Key, nil)
	if err != nil || held.Fence == 0 {
		return err
	}
	log := logJSON{kind, uint64(held.Fence), held.Len, held.First, len(held.State), []markJSON{}}
	slices.SortFunc(held.Marks, func(a, b backends.Mark) int { return strings.Compare(a.View, b.View) })
	for _, m := range held.Marks {
		mark := markJSON{View: m.View, Fence: uint64(m.Fence), First: m.First, Shown: m.Shown, Pending: m.Behind, Stall: stallOf(m), Lacks: []lackJSON{}}
		if err := mark.addLacks(ctx, e, out.Key, held.Len, limit); err != nil {
			return err
		}
		log.Marks = append(log.Marks, mark)
	}
	out.Logs = append(out.Logs, log)
	return nil
}

// addLacks adds the entries that the view leaves out, and those beyond its mark.
func (m *markJSON) addLacks(ctx context.Context, e durable.LogCopier, key string, length, limit int64) error {
	left, err := e.Left(ctx, key, m.View)
	if err != nil {
		return err
	}
	m.More = int64(len(left)) + length - m.Shown
	add := func(from, to int64, of backends.Left) error {
		for from < to && (limit == 0 || int64(len(m.Lacks)) < limit) {
			page, err := e.Identities(ctx, key, from, to)
			if err != nil || len(page) == 0 {
				return err
			}
			for _, entry := range page {
				if limit == 0 || int64(len(m.Lacks)) < limit {
					m.Lacks = append(m.Lacks, lackJSON{entry.Pos, entry.ID, of.Parked, refusal(of.Refusal)})
					m.More--
				}
			}
			from = page[len(page)-1].Pos + 1
		}
		return nil
	}
	for _, l := range left {
		if err := add(l.Pos, l.Pos+1, l); err != nil {
			return err
		}
	}
	return add(m.Shown, length, backends.Left{})
}
