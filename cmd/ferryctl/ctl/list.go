package ctl

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/service/listing"
)

func listCommands() []*cli.Command {
	return []*cli.Command{{
		Name: "keys", Usage: "list the keys of a service, or of other logs or records, that are not deleted", ArgsUsage: "STORE",
		Flags: []cli.Flag{jsonFlag(), kindFlag(), limitFlag(), quotedFlag(),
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

	RowsInTable userTable `json:"rowsInTable,omitempty"`
}

func listServiceKeys(ctx context.Context, s *session) error {
	limit := min(s.Int("limit"), math.MaxInt-1)
	if limit == 0 {
		limit = math.MaxInt - 1
	}

	kind, source, err := s.onlyKind(ctx)
	if err != nil {
		return err
	}

	keys, err := s.pageOfKeys(ctx, source, limit+1)
	if err != nil {
		return err
	}

	out := pageJSON{Kind: kind, Keys: keys[:min(len(keys), limit)], More: len(keys) > limit}
	out.RowsInTable = userTableOf(s.Store.Kind(kind))

	err = s.print(out, out.text)

	if out.More && !s.Bool("json") { // Not on the standard output, which a script reads as keys.
		fmt.Fprintln(s.Root().ErrWriter, "and more: pass the last key as -after with -quoted, or -limit 0 for all")
	}
	if !s.Bool("json") {
		out.RowsInTable.printNote(s.Root().ErrWriter, kind)
	}

	return err
}

// keySource has the keys of a kind's logs, or those of its records.
type keySource interface {
	has(ctx context.Context, key string) (bool, error)
	page(ctx context.Context, q keyQuery) ([]string, error)
}

// keyQuery selects up to limit keys that have prefix.
type keyQuery struct {
	prefix    string
	limit     int
	continues bool // The page follows last, which may be the empty key.
	last      string
}

// logKeys is the [keySource] of a kind's logs.
type logKeys struct{ engine durable.LogEngine }

func (l logKeys) has(ctx context.Context, key string) (bool, error) {
	log, err := l.engine.ReadLog(ctx, key, nil)
	return log.Fence != 0, err
}

func (l logKeys) page(ctx context.Context, q keyQuery) ([]string, error) {
	service := listing.Of(l.engine, storeRetry)
	if q.continues {
		return service.PageAfter(ctx, q.prefix, q.last, q.limit)
	}

	return service.Page(ctx, q.prefix, "", q.limit)
}

// pageOfKeys returns up to limit keys of source that -prefix and -after select.
func (s *session) pageOfKeys(ctx context.Context, source keySource, limit int) (keys []string, err error) {
	q := keyQuery{limit: limit, continues: s.String("after") != ""}

	if prefix := s.String("prefix"); prefix != "" {
		q.prefix, err = keyOf(s.Command, prefix)
		if err != nil {
			return nil, err
		}
	}

	if q.continues {
		q.last, err = s.lastKey(ctx, source)
		if err != nil {
			return nil, err
		}
	}

	return source.page(ctx, q)
}

// onlyKind returns the one chosen kind that has logs or, if none has, the one that has records. So a pipeline
// beside a service does not make the listing of that service ambiguous.
func (s *session) onlyKind(ctx context.Context) (kind string, source keySource, err error) {
	kinds, err := s.chosen(ctx)
	if err != nil {
		return "", nil, err
	}

	switch found, err := s.logKinds(ctx, kinds); {
	case err != nil:
		return "", nil, err
	case len(found) > 1:
		return "", nil, usagef("several kinds have logs: choose one of %s with -kind", quotedList(found))
	case len(found) == 1:
		return found[0], logKeys{s.Store.Kind(found[0]).(durable.LogEngine)}, nil
	}

	switch found, err := s.recordKinds(ctx, kinds); {
	case err != nil:
		return "", nil, err
	case len(found) > 1:
		return "", nil, usagef("several kinds have records: choose one of %s with -kind", quotedList(found))
	case len(found) == 1:
		return found[0], recordKeys{s.Store.Kind(found[0])}, nil
	}

	return "", nil, foundf("there are no logs")
}

// logKinds returns those of kinds that have logs, other than the timers, starts and retention of a service.
func (s *session) logKinds(ctx context.Context, kinds []string) ([]string, error) {
	var found []string

	for _, name := range kinds {
		owns := func(service string) bool { return slices.Contains(companionsOf(service, kinds), name) }

		engine, hasLogs := s.Store.Kind(name).(durable.LogEngine)
		if !hasLogs || s.isUnaskedInternal(name) || slices.ContainsFunc(kinds, owns) {
			continue
		}

		keys, _, err := engine.ListLogs(ctx, "")
		if err != nil {
			return nil, err
		}

		if len(keys) > 0 {
			found = append(found, name)
		}
	}

	return found, nil
}

// text prints whole keys, unlike failure.Quote, because they are to be copied.
func (out pageJSON) text(w io.Writer) {
	for _, key := range out.Keys {
		fmt.Fprintf(w, "%q\n", key)
	}
}
