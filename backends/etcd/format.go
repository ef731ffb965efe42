package etcd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/schedule"
)

// ErrNewerSchema is the error of [Open] for a prefix that a later version of this package has
// written.
var ErrNewerSchema = errors.New("the keys have a newer format than this build knows")

const formatVersion = 1

// format describes the keys under a prefix. The first Open stores it, as JSON.
type format struct {
	Version int `json:"version"`
	// LegacyKind is the kind that has the keys of release 0.1, if there were any.
	LegacyKind string `json:"legacyKind,omitempty"`
	// Adopted is when those keys were found, in Unix milliseconds. Their markers have no time.
	Adopted int64 `json:"adopted,omitempty"`
}

// formatKey has no slash after the prefix, so it belongs to no kind.
func (d *DB) formatKey() string { return d.config.Prefix + "format" }

// loadFormat sets d.format. It retries through an election or a broken connection.
func (d *DB) loadFormat(ctx context.Context) (err error) {
	retry := schedule.WhileFailure(schedule.Spaced(50*time.Millisecond).UpTo(d.config.Timeout), func(err error) bool {
		return errors.Is(err, backends.ErrUnknown) || errors.Is(err, rpctypes.ErrTooManyRequests)
	})
	d.format, err = schedule.Retry(ctx, retry, d.ensureFormat)
	switch stored, wanted := d.format.LegacyKind, d.config.LegacyKind; {
	case err != nil:
		return fmt.Errorf("key %q: %w", d.formatKey(), err)
	case d.format.Version > formatVersion:
		return fmt.Errorf("%w: version %d, not %d", ErrNewerSchema, d.format.Version, formatVersion)
	case stored != "" && cmp.Or(wanted, stored) != stored:
		return fmt.Errorf("Config.LegacyKind is %q, but the records of release 38d6b10 already belong to the kind %q", wanted, stored)
	}
	return nil
}

// ensureFormat returns the stored format. If there is none, it detects and stores it.
func (d *DB) ensureFormat(ctx context.Context) (format, error) {
	if stored, found, err := d.readFormat(ctx); found || err != nil {
		return stored, err
	}
	detected, err := d.detectFormat(ctx)
	if err != nil || d.config.Existing {
		return detected, err
	}
	value, err := json.Marshal(detected)
	if err != nil {
		return format{}, err
	}
	_, err = d.txn(ctx, holds(d.formatKey(), 0), clientv3.OpPut(d.formatKey(), string(value)))
	switch {
	case errors.Is(err, backends.ErrConflict): // Another process was first.
		return d.ensureFormat(ctx)
	case errors.Is(err, rpctypes.ErrPermissionDenied), errors.Is(err, rpctypes.ErrNoSpace):
		return detected, nil // Reading still works. A later Open stores the format.
	}
	return detected, err
}

func (d *DB) readFormat(ctx context.Context) (stored format, found bool, err error) {
	answer, err := d.txn(ctx, nil, clientv3.OpGet(d.formatKey()))
	if err != nil {
		return stored, false, err
	}
	kvs := answer.Responses[0].GetResponseRange().Kvs
	if len(kvs) == 0 {
		return stored, false, nil
	}
	if _ = json.Unmarshal(kvs[0].Value, &stored); stored.Version < 1 { // A later version may change the other fields.
		return stored, true, errors.New("it has no format version: another program uses this Config.Prefix")
	}
	return stored, true, nil
}
