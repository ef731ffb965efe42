package main

import (
	"context"
	"encoding/json"
	"iter"
	"slices"

	"github.com/goferry/goferry/outbox"
)

func dumpTable() string {
	stored := table{}
	fill(stored)
	return string(must(json.MarshalIndent(stored, "", "\t"))) + "\n"
}

// table has the five requests, for one writer that never retries. A body is its own token.
type table map[string]item

type item struct {
	Body    string
	Pending bool
	Rows    []outbox.Entry[receipt]
}

func (t table) Get(_ context.Context, key string) ([]byte, string, error) {
	return []byte(t[key].Body), t[key].Body, nil
}

func (t table) Swap(_ context.Context, key, _ string, body []byte, pending bool) (string, error) {
	t[key] = item{string(body), pending, t[key].Rows}
	return string(body), nil
}

func (t table) Insert(_ context.Context, key string, entries []outbox.Entry[receipt]) []error {
	t[key] = item{t[key].Body, t[key].Pending, append(t[key].Rows, entries...)}
	return make([]error, len(entries))
}

func (t table) Find(_ context.Context, key string, ids []string) (map[string]receipt, error) {
	found := map[string]receipt{}
	for _, entry := range t[key].Rows {
		if slices.Contains(ids, entry.ID) {
			found[entry.ID] = entry.Row
		}
	}
	return found, nil
}

func (t table) PendingKeys(context.Context) iter.Seq2[string, error] { panic("no sweeper runs") }
