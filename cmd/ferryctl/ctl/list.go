package ctl

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/stable/listing"
)

func listCommands() []*cli.Command {
	return []*cli.Command{{
		Name: "keys", Usage: "list the keys of a service, or of other logs, that are not deleted", ArgsUsage: "STORE",
		Flags: []cli.Flag{jsonFlag, kindFlag, limitFlag, quotedFlag,
			&cli.StringFlag{Name: "prefix", Usage: "only keys that start with `TEXT`"},
			&cli.StringFlag{Name: "after", Usage: "continue after this `KEY`, the last of the previous page"},
		},
		Action: on(listServiceKeys),
	}}
}

// pageJSON is what keys -json prints.
type pageJSON struct {
	Kind string   `json:"kind"`
	Keys []string `json:"keys"`
	More bool     `json:"more"` // There are others, beyond -limit.
}

func listServiceKeys(ctx context.Context, s *session) error {
	limit := min(s.Int("limit"), math.MaxInt-1)
	if limit < 0 {
		return usagef("-limit is negative")
	} else if limit == 0 {
		limit = math.MaxInt - 1
	}

	kind, logs, err := s.onlyLogs(ctx)
	if err != nil {
		return err
	}

	keys, err := s.pageOfKeys(ctx, logs, limit+1)
	if err != nil {
		return err
	}

	out := pageJSON{Kind: kind, Keys: keys[:min(len(keys), limit)], More: len(keys) > limit}

	err = s.print(out, out.text)

	if out.More && !s.Bool("json") { // Not on the standard output, which a script reads as keys.
		fmt.Fprintln(s.Root().ErrWriter, "and more: pass the last key as -after with -quoted, or -limit 0 for all")
	}

	return err
}

// pageOfKeys returns up to limit keys of logs that -prefix and -after select.
func (s *session) pageOfKeys(ctx context.Context, logs durable.LogEngine, limit int) (keys []string, err error) {
	prefix := s.String("prefix")
	if prefix != "" {
		prefix, err = keyOf(s.Command, prefix)
		if err != nil {
			return nil, err
		}
	}

	service := listing.Of(logs, storeRetry)
	if s.String("after") == "" {
		return service.Page(ctx, prefix, "", limit)
	}

	last, err := s.lastKey(ctx, logs)
	if err != nil {
		return nil, err
	}

	return service.PageAfter(ctx, prefix, last, limit)
}

// onlyLogs returns the one chosen kind that has logs, other than the timers, starts and retention of a service.
func (s *session) onlyLogs(ctx context.Context) (kind string, logs durable.LogEngine, err error) {
	kinds, err := s.chosen(ctx)
	if err != nil {
		return "", nil, err
	}

	var found []string

	for _, name := range kinds {
		owns := func(service string) bool { return slices.Contains(companionsOf(service, kinds), name) }

		engine, hasLogs := s.Store.Kind(name).(durable.LogEngine)
		if !hasLogs || s.isUnaskedInternal(name) || slices.ContainsFunc(kinds, owns) {
			continue
		}

		keys, _, err := engine.ListLogs(ctx, "")
		if err != nil {
			return "", nil, err
		}

		if len(keys) > 0 {
			kind, logs, found = name, engine, append(found, name)
		}
	}

	switch len(found) {
	case 0:
		return "", nil, foundf("there are no logs")
	case 1:
		return kind, logs, nil
	}

	return "", nil, usagef("several kinds have logs: choose one of %s with -kind", quotedList(found))
}

// text prints whole keys, unlike failure.Quote, because they are to be copied.
func (out pageJSON) text(w io.Writer) {
	for _, key := range out.Keys {
		fmt.Fprintf(w, "%q\n", key)
	}
}
