package ctl

import (
	"context"
	"fmt"
	"io"
	"iter"
	"slices"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/service/stuck"
	"github.com/goferry/goferry/projected"
)

func keysCommands() []*cli.Command {
	return []*cli.Command{{
		Name: "pending", Usage: "list pending keys and why their views lag", ArgsUsage: "STORE",
		Flags:  []cli.Flag{jsonFlag(), kindFlag(), limitFlag()},
		Action: on(func(ctx context.Context, s *session) error { return s.listKeys(ctx, false) }),
	}, {
		Name: "parked", Usage: "list parked keys and their errors; exit with status 1 if there are any", ArgsUsage: "STORE",
		Flags:  []cli.Flag{jsonFlag(), kindFlag(), limitFlag()},
		Action: on(func(ctx context.Context, s *session) error { return s.listKeys(ctx, true) }),
	}}
}

func limitFlag() cli.Flag {
	return &cli.IntFlag{Name: "limit", Usage: "list at most `N`; 0 for all", Value: 100}
}

// keysJSON is what pending -json and parked -json print.
type keysJSON struct {
	Keys []keyJSON `json:"keys"`
	More bool      `json:"more"` // There are others, beyond -limit.
	// Unlisted counts pending keys that the scan did not return, such as those without a checkpoint.
	Unlisted int64 `json:"unlisted,omitempty"`
}

type keyJSON struct {
	view
	Key string `json:"key"`
	// Entries are those of a log that the view lacks, and Refused is how many of them it has
	// refused for good. What a record has is not known.
	Entries int64 `json:"entries,omitempty"`
	Refused int   `json:"refused,omitempty"`
	refusalJSON
	Stall *stallJSON `json:"stall,omitempty"`

	parked bool // The record, or any entry, is parked.
	stray  bool // See isStray. Cause says so, and no attempts were counted.
}

// stallJSON is why a view cannot advance its checkpoint.
type stallJSON struct {
	Offset int64  `json:"offset"`
	Cause  string `json:"cause"`
}

// stallOf returns nil unless the view is stalled.
func stallOf(m backends.Mark) *stallJSON {
	if m.Stall == "" {
		return nil
	}
	return &stallJSON{m.Shown, projected.Redact(m.Stall)}
}

func (s *stallJSON) String() string {
	return fmt.Sprintf("stalled at offset %d: %s", s.Offset, s.Cause)
}

// refusalJSON is why a view lacks something. It is empty if nothing was refused.
type refusalJSON struct {
	Cause string    `json:"cause,omitempty"`
	Since time.Time `json:"since,omitzero"`
	Tries int       `json:"tries,omitempty"`
}

func refusal(r backends.Refusal) refusalJSON {
	return refusalJSON{projected.Redact(r.Cause), r.Since.UTC(), r.Tries}
}

// String returns the reason for people.
func (r refusalJSON) String() string {
	if r.Tries == 0 && r.Cause == "" {
		return "not yet projected"
	}
	return fmt.Sprintf("failed %d times since %s, %s ago: %s", r.Tries, r.Since.Format(time.RFC3339), age(time.Since(r.Since)), r.Cause)
}

func (s *session) listKeys(ctx context.Context, parked bool) error {
	views, err := s.views(ctx)
	if err != nil {
		return err
	}
	out := keysJSON{Keys: []keyJSON{}}
	for i := 0; i < len(views) && !out.More; i++ {
		if err := out.add(ctx, views[i], parked, s.Int("limit")); err != nil {
			return err
		}
	}
	err = s.print(out, out.text)
	if err == nil && parked && len(out.Keys) > 0 {
		err = foundf("keys are parked: fix the cause, then unpark them")
	}
	return err
}

func (out *keysJSON) add(ctx context.Context, v view, parked bool, limit int) error {
	keys, before := v.keys(ctx, false), len(out.Keys)
	if parked {
		keys = v.unfinishedKeys(ctx)
	}
	for key, err := range keys {
		var k keyJSON
		if err == nil {
			k, err = v.look(ctx, key, parked)
		}
		if err != nil {
			return err
		} else if parked && !k.parked {
			continue
		} else if out.More = limit > 0 && len(out.Keys) == limit; out.More {
			return nil
		}
		out.Keys = append(out.Keys, k)
	}
	if parked || v.logs == nil {
		return nil
	}
	lag, err := v.lag(ctx)
	out.Unlisted += max(0, lag.Pending-int64(len(out.Keys)-before))
	return err
}

func (out *keysJSON) text(w io.Writer) {
	fmt.Fprintln(w, "KIND\tVIEW\tKEY\tLACKS\tWHY")
	for _, k := range out.Keys {
		why := k.refusalJSON.String()
		if k.stray {
			why = k.Cause
		}
		if k.Stall != nil {
			why = k.Stall.String()
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", k.Kind, k.label(), quoteKey(k.Key), k.lacks(), why)
	}
	if out.More {
		fmt.Fprintln(w, "and more: -limit 0 lists all")
	}
	if out.Unlisted > 0 {
		fmt.Fprintf(w, "and %d keys that were just written, or that an unfinished Register has not reached\n", out.Unlisted)
	}
}

// keys yields the keys that the store lists as parked, or as pending, except slots of timers that are not due.
func (v view) keys(ctx context.Context, parked bool) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for from, first := "", true; first || from != ""; first = false {
			keys, next, err := v.list(ctx, parked, from)
			if err != nil {
				yield("", err)
				return
			}
			for _, key := range keys {
				if !stuck.Waiting(v.View, key) && !yield(key, nil) {
					return
				}
			}
			from = next
		}
	}
}

func (v view) list(ctx context.Context, parked bool, from string) (keys []string, next string, err error) {
	switch {
	case v.logs != nil:
		return v.logs.ListBehind(ctx, v.View, parked, from)
	case parked:
		return v.engine.List(ctx, durable.ParkedKeys, from)
	}
	return v.engine.List(ctx, durable.PendingKeys, from)
}

// look returns what a view lacks of a key, and why.
func (v view) look(ctx context.Context, key string, parked bool) (keyJSON, error) {
	k := keyJSON{view: v, Key: key}
	if v.logs == nil {
		held, err := readAnyRecord(ctx, v.engine, key)
		if isStray(v.engine, err) { // It must not hide the other keys.
			k.Cause = err.Error()
			k.stray = true
			return k, nil
		}
		if why := held.Refused(); why != nil {
			k.refusalJSON, k.parked = refusal(*why), why.Parked
		}
		return k, err
	}
	log, err := v.logs.ReadLog(ctx, key, nil)
	if err != nil {
		return k, err
	}
	left, err := v.logs.Left(ctx, key, v.View)
	for _, m := range log.Marks {
		if m.View == v.View {
			k.Entries, k.Refused = log.Len-m.Shown+int64(len(left)), len(left)
			if !parked {
				k.Stall = stallOf(m)
			}
		}
	}
	k.parked = slices.ContainsFunc(left, func(l backends.Left) bool { return l.Parked })
	if i := slices.IndexFunc(left, func(l backends.Left) bool { return l.Parked == parked }); i >= 0 {
		k.refusalJSON = refusal(left[i].Refusal)
	}
	return k, err
}

func (k keyJSON) lacks() string {
	if k.logs == nil {
		return "-"
	}
	return fmt.Sprintf("%d entries", k.Entries)
}
