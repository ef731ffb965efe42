package etcd

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

var _ durable.Copier = engine{}

// folder is the beginning of a key after the prefix. It ends in r/, p/ or v/ if an [engine] has
// named the key.
var folder = regexp.MustCompile(`^([^/]*)/([rpv]/)?`)

// Kinds returns the names of the kinds with keys in the cluster, in their order.
func (d *DB) Kinds(ctx context.Context) ([]string, error) {
	var kinds []string
	end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(d.config.Prefix))
	for from := d.config.Prefix; ; {
		answer, err := d.txn(ctx, nil, clientv3.OpGet(from, end, clientv3.WithLimit(1), clientv3.WithKeysOnly()))
		if err != nil {
			return nil, fmt.Errorf("etcd: kinds: %w", err)
		}
		next := answer.Responses[0].GetResponseRange().Kvs
		if len(next) == 0 {
			slices.Sort(kinds)
			return slices.Compact(kinds), nil
		}
		key := string(next[0].Key)
		from = key + "\x00"
		if name := folder.FindStringSubmatch(key[len(d.config.Prefix):]); name != nil {
			from = clientv3.GetPrefixRangeEnd(d.config.Prefix + name[1] + "/")
			if name[1] != "" && name[2] != "" || d.format.adopts(name[1]) { // Otherwise another program has written it.
				kinds = append(kinds, d.format.kindOf(name[1]))
			}
		}
	}
}

func (e engine) PutView(ctx context.Context, key string, fence backends.Fence, view []byte) error {
	_, err := e.txn(ctx, holds(e.record(key), fence), clientv3.OpPut(e.view(key), string(view)))
	return err
}
