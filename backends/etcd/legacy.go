package etcd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// DefaultKind is the kind that has the records written before kinds existed,
// unless Config.LegacyKind names another.
const DefaultKind = "default"

// sections are the folders of an [engine]. Release 0.1 kept them directly under the prefix,
// and the kind that adopts its keys leaves them there. Moving them would take many transactions,
// and change the revisions that are the fences of records and the order of rows.
var sections = []string{"r", "p", "x", "v"}

// escape precedes the name of a kind whose folder would otherwise be a section of the adopted
// kind. No name of a kind contains it.
const escape = "~"

// pathOf returns the beginning of the keys of a kind, after the prefix.
func (f format) pathOf(kind string) string {
	switch {
	case kind == f.LegacyKind:
		return ""
	case f.adopts(kind):
		return escape + kind + "/"
	}
	return kind + "/"
}

// kindOf returns the kind that a folder directly under the prefix belongs to.
func (f format) kindOf(folder string) string {
	if f.adopts(folder) {
		return f.LegacyKind
	}
	return strings.TrimPrefix(folder, escape)
}

func (f format) adopts(folder string) bool {
	return f.LegacyKind != "" && slices.Contains(sections, folder)
}

// detectFormat looks for keys of release 0.1. It fails if adopting them would hide others.
func (d *DB) detectFormat(ctx context.Context) (format, error) {
	legacy, clash, err := d.surveySections(ctx)
	switch {
	case err != nil || !legacy:
		return format{Version: formatVersion}, err
	case clash != "":
		return format{}, fmt.Errorf("the kind %q shares its folder with the records of release 38d6b10: move its keys to another kind", clash)
	}
	kind := cmp.Or(d.config.LegacyKind, DefaultKind)
	used, err := d.count(ctx, kind+"/r/", kind+"/v/")
	if err != nil {
		return format{}, err
	}
	if used[0]+used[1] > 0 {
		return format{}, fmt.Errorf("the kind %q is in use and cannot take the records of release 38d6b10: name an unused one in Config.LegacyKind", kind)
	}
	return format{Version: formatVersion, LegacyKind: kind, Adopted: time.Now().UnixMilli()}, nil
}

// surveySections reports whether there are keys of release 0.1, and returns a kind of a later
// release that is named like a section, if there is one.
func (d *DB) surveySections(ctx context.Context) (legacy bool, clash string, err error) {
	for _, name := range sections {
		n, err := d.count(ctx, name+"/", name+"/r/", name+"/p/", name+"/x/", name+"/v/")
		if err != nil {
			return false, "", err
		}
		legacy = legacy || name != "x" && n[0] > n[1]+n[2]+n[3]+n[4] // That release had no x.
		hasRecords := n[1] > 0
		if hasRecords && name == "v" { // They may be the rows of an old record with the key "r".
			old, err := engine{d, d.config.Prefix}.Read(ctx, "r")
			if err != nil {
				return false, "", err
			}
			hasRecords = old.Fence == 0
		}
		if hasRecords {
			clash = name
		}
	}
	return legacy, clash, nil
}

// count returns the number of keys in each folder, all at one revision.
func (d *DB) count(ctx context.Context, folders ...string) ([]int64, error) {
	gets := make([]clientv3.Op, len(folders))
	for i, folder := range folders {
		gets[i] = clientv3.OpGet(d.config.Prefix+folder, clientv3.WithPrefix(), clientv3.WithCountOnly())
	}
	answer, err := d.txn(ctx, nil, gets...)
	if err != nil {
		return nil, err
	}
	counts := make([]int64, len(folders))
	for i, response := range answer.Responses {
		counts[i] = response.GetResponseRange().Count
	}
	return counts, nil
}
