package ctl

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/service/stuck"
)

func statusCommands() []*cli.Command {
	return []*cli.Command{{
		Name: "status", Usage: "report each view's pending keys and lag, and the lag of retention", ArgsUsage: "STORE",
		Flags: []cli.Flag{jsonFlag(), kindFlag(),
			&cli.DurationFlag{Name: "max-age", Usage: "exit with status 1 if a view's lag exceeds this"},
		},
		Action: on(status),
	}}
}

// view is a view of a kind: one of its logs, or that of its records, which has no name.
type view struct {
	Kind string `json:"kind"`
	View string `json:"view"`

	RowsInTable userTable `json:"rowsInTable,omitempty"`

	engine durable.Engine
	logs   durable.LogCopier // nil for the view of records.
	lag    func(context.Context) (backends.Lag, error)
}

func (v view) label() string { return label(v.View) }

func (v view) outbox() stuck.Outbox {
	return stuck.Outbox{Store: stuck.EntryOf(v.logs, "", 0).Store, Namespace: v.Kind, View: v.View}
}

// label is the name of a view for people. That of records has none.
func label(view string) string {
	if view == "" {
		return "(records)"
	}
	return view
}

// views returns the views that the store knows of, of the kinds that the command line asks for.
func (s *session) views(ctx context.Context) ([]view, error) { return s.viewsOf(ctx, s.chosen) }

func (s *session) viewsOf(ctx context.Context, list func(context.Context) ([]string, error)) (all []view, err error) {
	kinds, err := list(ctx)
	for _, kind := range kinds {
		e := s.Store.Kind(kind)
		records, _, err := e.List(ctx, durable.AllKeys, "")
		if err != nil {
			return nil, err
		}
		if len(records) > 0 {
			all = append(all, view{Kind: kind, RowsInTable: userTableOf(e), engine: e, lag: e.Lag})
		}
		logs, ok := e.(durable.LogCopier)
		if !ok {
			continue
		}
		names, err := logs.Views(ctx)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			lag := func(ctx context.Context) (backends.Lag, error) { return stuck.Lag(ctx, logs, name) }
			all = append(all, view{Kind: kind, View: name, engine: e, logs: logs, lag: lag})
		}
	}
	return all, err
}

// logViewsNamed returns the views of logs with this name, one per kind, or an error if there is none.
func (s *session) logViewsNamed(ctx context.Context, views []view, name string) (found []view, err error) {
	var names []string
	for _, v := range views {
		if v.logs == nil {
			continue
		}
		names = append(names, v.View)
		if v.View == name {
			found = append(found, v)
		}
	}
	if len(found) > 0 {
		return found, nil
	}

	err = fmt.Errorf("the store has no view %q; it has %s", name, quotedList(names))
	if s.hasOnlyRecords(ctx) {
		return nil, s.needsLogs(err)
	}
	return nil, err
}

// statusJSON is what status -json prints.
type statusJSON struct {
	Views     []viewJSON      `json:"views"`
	Retention []retentionJSON `json:"retention,omitempty"`
}

type viewJSON struct {
	view
	Pending       int64   `json:"pending"`
	OldestSeconds float64 `json:"oldestSeconds"`
	Parked        int64   `json:"parked"`
	Backlog       int64   `json:"backlog"` // In entries; 0 for records.
}

func (v viewJSON) backlog() string {
	if v.logs == nil {
		return "-"
	}
	return fmt.Sprint(v.Backlog)
}

func (v viewJSON) oldest() string {
	if v.Pending == 0 {
		return "-"
	}
	return age(time.Duration(v.OldestSeconds * float64(time.Second)))
}

func status(ctx context.Context, s *session) error {
	views, err := s.views(ctx)
	if err != nil {
		return err
	}
	out, oldest := statusJSON{Views: []viewJSON{}}, time.Duration(0)
	for _, v := range views {
		lag, err := v.lag(ctx)
		if err != nil {
			return err
		}
		oldest = max(oldest, lag.Age)
		out.Views = append(out.Views, viewJSON{v, lag.Pending, lag.Age.Seconds(), lag.Parked, lag.Entries})
	}
	if out.Retention, err = s.retentions(ctx); err != nil {
		return err
	}
	err = s.print(out, func(w io.Writer) {
		fmt.Fprintln(w, "KIND\tVIEW\tPENDING\tOLDEST\tPARKED\tBACKLOG")
		for _, v := range out.Views {
			fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%d\t%s\n", v.Kind, v.label(), v.Pending, v.oldest(), v.Parked, v.backlog())
		}
		for _, v := range out.Views {
			v.RowsInTable.printNote(w, v.Kind)
		}
		printRetentions(w, out.Retention)
	})
	if err != nil {
		return err
	}
	if most := s.Duration("max-age"); most > 0 && oldest > most {
		return foundf("a view has been late for %s", age(oldest))
	}
	return nil
}
