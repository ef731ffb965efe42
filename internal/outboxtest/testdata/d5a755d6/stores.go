package main

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/backends/etcd/etcdtest"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/sheetstore"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/testenv/pgserver"
	"github.com/goferry/goferry/outbox"
)

const kind = "accounts"

func dumpSQLite(dir string) string {
	path := dir + "/file"
	db := must(sqlite.Open(ctx, path, sqlite.Config{}))
	fill(outbox.OnEngine[receipt](db.Kind(kind)))
	must(0, db.Close())

	header := "-- Dump of a file written through the API of release d5a755d6. Do not edit.\n"
	for _, pragma := range []string{"PRAGMA application_id", "PRAGMA user_version"} {
		header += fmt.Sprintf("%s = %s;\n", pragma, strings.TrimSpace(output("sqlite3", path, pragma)))
	}
	return header + withoutLines(`PRAGMA foreign_keys|BEGIN TRANSACTION|COMMIT`, output("sqlite3", path, ".dump"))
}

func dumpPostgres() string {
	server := must(pgserver.Start())
	defer server.Close()

	pool := must(pgxpool.New(ctx, server.ConnString("postgres")))
	defer pool.Close()
	must(0, postgres.Migrate(ctx, pool, postgres.Config{}))
	db := must(postgres.Open(ctx, pool, postgres.Config{}))
	defer db.Close()
	fill(outbox.OnEngine[receipt](db.Kind(kind)))

	dump := output("pg_dump", "--schema=goferry", "--inserts", "--no-owner", server.ConnString("postgres"))
	return withoutLines(`--|$|SET |\\|SELECT pg_catalog.set_config`, dump)
}

func dumpMongoDB() string {
	cluster := must(mongotest.Start(ctx, mongotest.Config{}))
	defer cluster.Close()

	uri := cluster.URI("fixture")
	database := must(mongo.Connect(options.Client().ApplyURI(uri))).Database("fixture")
	defer database.Client().Disconnect(ctx)
	must(0, mongodb.Migrate(ctx, database, mongodb.Config{}))
	fill(outbox.OnEngine[receipt](must(mongodb.Open(ctx, database, mongodb.Config{})).Kind(kind)))

	return output("mongoexport", "--uri="+uri, "--collection=goferry", "--jsonFormat=canonical")
}

func dumpEtcd(dir string) string {
	cluster := must(etcdtest.Start(dir, etcdtest.Config{Nodes: 1}))
	defer cluster.Close()

	const prefix = "fixture/"
	client := clientv3.Config{Endpoints: cluster.Endpoints()}
	fill(outbox.OnEngine[receipt](must(etcd.Open(ctx, client, etcd.Config{Prefix: prefix})).Kind(kind)))

	var lines strings.Builder
	for _, kv := range must(must(clientv3.New(client)).Get(ctx, prefix, clientv3.WithPrefix())).Kvs {
		fmt.Fprintf(&lines, "%d %q %q\n", kv.CreateRevision, kv.Key[len(prefix):], kv.Value)
	}
	return lines.String()
}

// dumpSheets returns the cells of the kind's two tables, by the prefix of their sheets' titles.
func dumpSheets() string {
	server := sheetstest.New(sheetstest.Options{})
	id := server.Create("Ledger")
	queue := sheets.Open(must(server.Service(ctx)), id, sheets.Config{Tables: sheetstore.Tables(kind)})
	defer queue.Close(ctx)
	must(0, queue.Initialize(ctx))

	db := sheetstore.New(queue)
	defer db.Close(ctx)
	fill(outbox.OnEngine[receipt](db.Kind(kind)))

	cells := map[string][][]any{}
	for _, tab := range server.Tabs(id) {
		if prefix := regexp.MustCompile(`^_typed_sheets_data_accounts_(rows_)?`).FindString(tab.Title); prefix != "" {
			cells[prefix] = server.Rows(id, tab.Title)
		}
	}
	return string(must(json.MarshalIndent(cells, "", "\t"))) + "\n"
}

func output(program string, args ...string) string {
	return string(must(exec.Command(program, args...).Output()))
}

// withoutLines removes the lines of text that begin with a match of pattern.
func withoutLines(pattern, text string) string {
	return regexp.MustCompile(`(?m)^(`+pattern+`).*\n`).ReplaceAllString(text, "")
}
