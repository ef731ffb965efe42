// Command fixture writes the SQLite, PostgreSQL and etcd fixtures of release c609059, which
// storetest.FixtureRecords and FixtureService read. Only that release's code may run it:
//
//	old=$(mktemp -d) && git worktree add "$old" c609059
//	go -C "$old/bench" run "$PWD/main.go" "$(git rev-parse --show-toplevel)"
//
// It needs sqlite3 and PostgreSQL's programs, and an empty database in DATABASE_URL.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/backends/etcd/etcdtest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/backends/sqlite"
)

var ctx = context.Background()

func main() {
	dir := must(os.MkdirTemp("", "fixture"))
	defer os.RemoveAll(dir)
	save := func(name, text string) { check(os.WriteFile(os.Args[1]+"/backends/"+name, []byte(text), 0o644)) }
	output := func(name string, args ...string) string { return string(must(exec.Command(name, args...).Output())) }

	file := must(sqlite.Open(ctx, dir+"/file", sqlite.Config{}))
	writeRecords(file.Kind("default"))
	writeService(file)
	check(file.Close())
	header := output("sqlite3", dir+"/file", `SELECT printf('PRAGMA application_id = %d;%sPRAGMA user_version = %d;',
		application_id, char(10), user_version) FROM pragma_application_id, pragma_user_version`)
	dump := regexp.MustCompile(`(?m)^(PRAGMA foreign_keys|BEGIN TRANSACTION|COMMIT).*\n`).ReplaceAllString(output("sqlite3", dir+"/file", ".dump"), "")
	save("sqlite/testdata/c609059.sql", "-- Dump of a file written through the API of release c609059. Do not edit.\n"+header+dump)

	pool := must(pgxpool.New(ctx, os.Getenv("DATABASE_URL")))
	check(postgres.Migrate(ctx, pool, postgres.Config{}))
	server := must(postgres.Open(ctx, pool, postgres.Config{}))
	writeRecords(server.Kind("default"))
	writeService(server)
	dump = output("pg_dump", "--schema=goferry", "--inserts", "--no-owner", os.Getenv("DATABASE_URL"))
	save("postgres/testdata/releases/c609059/dump.sql", regexp.MustCompile(`(?m)^((--|SET |\\|SELECT pg_catalog.set_config).*)?\n`).ReplaceAllString(dump, ""))

	cluster := must(etcdtest.Start(dir, etcdtest.Config{}))
	defer cluster.Close()
	client := clientv3.Config{Endpoints: cluster.Endpoints()}
	writeRecords(must(etcd.Open(ctx, client, etcd.Config{Prefix: "fixture/"})).Kind("default"))
	var lines strings.Builder
	for _, kv := range must(must(clientv3.New(client)).Get(ctx, "fixture/", clientv3.WithPrefix())).Kvs {
		fmt.Fprintf(&lines, "%d %q %q\n", kv.CreateRevision, kv.Key[len("fixture/"):], kv.Value)
	}
	save("etcd/etcdtest/testdata/c609059.txt", lines.String())
}

func writeRecords(e durable.Engine) {
	read := func(key string) durable.StoredRecord { return must(e.Read(ctx, key)) }
	commit := func(key, body string) durable.StoredRecord {
		return must(e.Commit(ctx, key, read(key).Fence, durable.StoredRecord{Body: []byte(body), Behind: true}))
	}
	row := func(id string) durable.StoredRow { return durable.StoredRow{ID: id, Body: []byte(`"` + id + `"`)} }
	check(e.Settle(ctx, "done/é", commit("done/é", `["a","b"]`).Fence, []byte(`"a+b"`), nil))
	check(e.Settle(ctx, "stale", commit("stale", `["a"]`).Fence, []byte(`"a"`), nil))
	commit("stale", `["a","b"]`)
	commit("r", `["z","a/b","m","late"]`)
	check(e.Put(ctx, "r", []durable.StoredRow{row("z"), row("a/b"), row("m")}))
	check(e.Put(ctx, "orphan", []durable.StoredRow{row("o")}))
	for _, key := range []string{"new", "parked"} {
		check(e.Refuse(ctx, key, commit(key, `["a"]`).Fence, `{"since":"1970-01-01T00:00:01Z","tries":2,"cause":"no"}`, key == "parked"))
	}
	check(e.Delete(ctx, "deleted", commit("deleted", `["a"]`).Fence))
}

type payment struct {
	Cents int64
	To    string `json:",omitempty"`
}

func writeService(db goferry.DB) {
	d := goferry.Define("bank", func(balance int64, p payment) ([]payment, error) {
		if balance+p.Cents < 0 {
			return nil, goferry.Rejection("insufficient funds")
		}
		return []payment{p}, nil
	}, func(balance int64, p payment) int64 { return balance + p.Cents })
	d.Messages = func(_ string, p payment) []goferry.Message[payment, payment] {
		if p.To == "" {
			return nil
		}
		return []goferry.Message[payment, payment]{{To: p.To, Command: payment{Cents: -p.Cents}}}
	}
	d.Views = []goferry.View[payment]{goferry.Subscription("mail", func(_ context.Context, e goferry.Entry[payment]) error {
		if e.Key == "carol" {
			return errors.New("the mailbox is full")
		}
		return nil
	})}
	s := must(goferry.Open(ctx, db, d))
	must(s.Submit(ctx, "alice", "in", payment{Cents: 100}))
	_, _ = s.Submit(ctx, "alice", "too much", payment{Cents: -500})
	for n := range 3 {
		must(s.Submit(ctx, "bob", fmt.Sprint(n), payment{Cents: 7}))
	}
	check(s.WaitIdle(ctx))
	must(s.Trim(ctx, "bob", 2))
	check(s.Close(ctx))

	d.Version = 1 // Without Migrate it cannot read bob, so the message stays pending.
	s = must(goferry.Open(ctx, db, d))
	must(s.Submit(ctx, "alice", "out", payment{-30, "bob"}))
	must(s.Submit(ctx, "carol", "in", payment{Cents: 5}))
	marks := func(key string) string { return fmt.Sprint(must(db.Kind("bank").ReadLog(ctx, key, nil)).Marks) }
	for !strings.Contains(marks("carol"), "mailbox") || !strings.Contains(marks("alice"), "version") || must(s.Lag(ctx))["mail"].Pending > 1 {
	}
	check(s.Close(ctx))
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
