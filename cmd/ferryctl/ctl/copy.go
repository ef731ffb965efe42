package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/cmd/ferryctl/internal/copying"
	"github.com/goferry/goferry/cmd/ferryctl/internal/stores"
	"github.com/goferry/goferry/projected"
)

func copyCommands() []*cli.Command {
	return []*cli.Command{{
		Name: "copy", Usage: "copy a store, also to a different database", ArgsUsage: "FROM TO",
		Description: "TO is created if it does not exist. Records, logs, markers and views are copied, and compared afterwards.\n" +
			"Run it again to resume after an interruption, or to copy newer writes.\n" +
			"It refuses a TO to which anything else has written.",
		Flags: []cli.Flag{jsonFlag(), kindFlag(),
			&cli.BoolFlag{Name: "delete", Usage: "remove the keys, views and kinds that only TO has, and replace logs that have diverged"},
			&cli.BoolFlag{Name: "force", Usage: "overwrite TO although something else has written to it, and lose those writes"},
			&cli.BoolFlag{Name: "quick", Usage: "do not compare log entries that TO already has"},
			&cli.StringSliceFlag{Name: "remake", Usage: "reset the checkpoints of this `VIEW` in TO, so that sweepers backfill it; repeatable"},
		},
		Action: on(copyStore),
	}}
}

// copyJSON is what copy -json prints.
type copyJSON struct {
	Keys       int64            `json:"keys"`
	Differs    []differJSON     `json:"differs"`
	More       int64            `json:"more"` // So many are not in Differs.
	Incomplete []incompleteJSON `json:"incomplete"`
	Removed    []view           `json:"removed,omitempty"` // the views whose backfill will miss the keys that retention has removed
	mu         sync.Mutex
}

// incompleteJSON counts the trimmed entries that the backfill of a view will miss.
type incompleteJSON struct {
	Kind    string `json:"kind"`
	View    string `json:"view"`
	Keys    int64  `json:"keys"`
	Entries int64  `json:"entries"`
}

type differJSON struct {
	Kind  string `json:"kind"`
	Key   string `json:"key"`
	Cause string `json:"cause"`
}

func copyStore(ctx context.Context, from *session) (err error) {
	kinds, err := from.chosen(ctx)
	if err != nil {
		return err
	}
	if err := checkNoUserTables("source", from.Store, kinds); err != nil {
		return err
	}
	if err := checkRemade(ctx, from); err != nil {
		return err
	}
	to, err := stores.Open(ctx, from.args[0], true)
	if err != nil {
		return err
	}
	defer func() { err = to.Hide(errors.Join(err, to.Close())) }()
	if from.IsSet("remake") && from.Location == to.Location {
		return errors.New("FROM and TO are the same store: -remake would reset the checkpoints of the source")
	}
	if from.Bool("delete") {
		others, err := to.Kinds(ctx)
		if err != nil {
			return err
		}
		if from.IsSet("kind") {
			others = withTimers(kinds, others)
		}
		kinds = slices.Compact(slices.Sorted(slices.Values(append(kinds, others...))))
	}
	if err := checkNoUserTables("target", to, kinds); err != nil {
		return err
	}
	return copyKinds(ctx, from, to, kinds)
}

func copyKinds(ctx context.Context, from *session, to *stores.Store, kinds []string) error {
	removed, err := remadeWithRemovals(ctx, from)
	if err != nil {
		return err
	}

	meter := newMeter("copied")
	defer meter.end()
	out := &copyJSON{Differs: []differJSON{}, Incomplete: []incompleteJSON{}, Removed: removed}
	var copies []*copying.Guarded
	for _, kind := range kinds {
		c := &copying.Copy{
			From: from.Store.Kind(kind), To: to.Kind(kind),
			Delete: from.Bool("delete"), Quick: from.Bool("quick"), Remade: from.StringSlice("remake"),
			Grow: meter.grow, Step: meter.step,
			Differs: func(key string, why error) { out.add(kind, key, why) },
			Trimmed: func(view string, entries int64) { out.addTrimmed(kind, view, entries) },
		}
		guarded := &copying.Guarded{Copy: c, Receipts: to.Kind(stores.ReceiptsKind), Kind: kind, Force: from.Bool("force")}
		if err := guarded.Check(ctx); err != nil {
			return explain(kind, err)
		}
		copies = append(copies, guarded)
	}
	out.Keys = meter.total
	for i, c := range copies {
		if err := c.Run(ctx); err != nil {
			return fmt.Errorf("%s: %w; run the command again to resume", kinds[i], err)
		}
	}
	meter.end()
	if err := from.print(out, out.text); err != nil {
		return err
	}
	if n := int64(len(out.Differs)) + out.More; n > 0 {
		return foundf("%d keys differ", n)
	}
	if len(out.Removed) > 0 {
		return foundf("removed keys cannot be backfilled, and a view's rows may be their only copy: copy its tables yourself, and omit its -remake")
	}
	if len(out.Incomplete) > 0 {
		return foundf("trimmed entries cannot be backfilled: give the view Since(time.Unix(0, 0)) if it needs none of them, " +
			"and otherwise copy its tables yourself, and omit its -remake")
	}
	return nil
}

func (out *copyJSON) text(w io.Writer) {
	for _, d := range out.Differs {
		fmt.Fprintf(w, "%s\t%s\t%s\n", d.Kind, quoteKey(d.Key), d.Cause)
	}
	if out.More > 0 {
		fmt.Fprintf(w, "and %d more\n", out.More)
	}
	for _, v := range out.Incomplete {
		fmt.Fprintf(w, "%s %s will miss %d trimmed entries of %d keys\n", v.Kind, v.View, v.Entries, v.Keys)
	}
	for _, v := range out.Removed {
		fmt.Fprintf(w, "%s %s will miss every finished key that retention has removed\n", v.Kind, v.View)
	}
	fmt.Fprintf(w, "%d keys, of which %d are the same on both sides\n", out.Keys, out.Keys-int64(len(out.Differs))-out.More)
}

// explain says what can be done about a target that does not take a kind.
func explain(kind string, err error) error {
	switch {
	case errors.Is(err, copying.ErrNoLogs):
		return fmt.Errorf("%s has logs, and %w: name the other kinds with -kind", kind, err)
	case errors.Is(err, copying.ErrInUse):
		return fmt.Errorf("nothing was copied: in %s, %w. It may be in use, or FROM and TO may be swapped.\n"+
			"To lose those writes, as after a rehearsal, empty the tables of your views in TO, and copy once with -force and -delete.\n"+
			"A target on PostgreSQL also seems to have such writes after an upgrade of ferryctl, a restart of its server or a rewrite "+
			"of its tables. If you are sure that nothing has written to TO, copy once with -force", kind, err)
	case errors.Is(err, copying.ErrForeign):
		return fmt.Errorf("the target has the key %w in %s: it is not a copy, or the key was deleted since; -delete removes such keys", err, kind)
	}
	return err
}

// listed is how many keys that differ are listed.
const listed = 100

func (out *copyJSON) add(kind, key string, why error) {
	out.mu.Lock()
	defer out.mu.Unlock()
	if len(out.Differs) == listed {
		out.More++
		return
	}
	cause := projected.Redact(why.Error())
	if errors.Is(why, copying.ErrOther) || errors.Is(why, copying.ErrAhead) {
		cause += "; -delete replaces the log"
	}
	out.Differs = append(out.Differs, differJSON{kind, key, cause})
}

func (out *copyJSON) addTrimmed(kind, view string, entries int64) {
	out.mu.Lock()
	defer out.mu.Unlock()
	i := slices.IndexFunc(out.Incomplete, func(v incompleteJSON) bool { return v.Kind == kind && v.View == view })
	if i < 0 {
		i = len(out.Incomplete)
		out.Incomplete = append(out.Incomplete, incompleteJSON{Kind: kind, View: view})
	}
	out.Incomplete[i].Keys++
	out.Incomplete[i].Entries += entries
}
