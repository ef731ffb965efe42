package main

import (
	"fmt"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/backends/etcd/etcdtest"
	"github.com/goferry/goferry/outbox"
)

const release = "d5a755d6"

var baseConfig outbox.Config

func saveOtherStores(dir string) {
	save("outbox/testdata/d5a755d6.json", dumpTable())
	save("backends/etcd/etcdtest/testdata/d5a755d6.txt", dumpEtcd(dir))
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
