package stores

import (
	"context"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
)

// storeWithOneKey returns a store whose role may write only under "backups/". at returns the address of a prefix.
func storeWithOneKey(t *testing.T) (store *Store, bucket *fakebucket.Bucket, at func(prefix string) string) {
	bucket = fakebucket.New(fakebucket.Latency{}, 1)

	var isProtected atomic.Bool
	endpoint, _ := serveS3(t, func(w http.ResponseWriter, r *http.Request) {
		reply, err := fakebucket.Refusal(http.StatusForbidden, "AccessDenied"), error(nil)
		if !isProtected.Load() || r.Method == http.MethodGet || strings.HasPrefix(fakebucket.NameOf(r), "backups/") {
			reply, err = bucket.Do(r)
		}
		if err != nil { // The client has gone.
			return
		}

		maps.Copy(w.Header(), reply.Header)
		w.WriteHeader(reply.StatusCode)
		_, _ = io.Copy(w, reply.Body)
	})
	at = func(prefix string) string { return "s3://ledger/" + prefix + "?region=any&endpoint=" + endpoint }

	store = assert.Value(Open(t.Context(), at("goferry"), true))
	assert.Value(store.Kind("wallets").Commit(t.Context(), "ann", 0, durable.StoredRecord{Body: []byte("{}")}))

	isProtected.Store(true)
	return assert.Value(Open(t.Context(), at("goferry"), false)), bucket, at
}

func ignoreSaved(string, int) {}

func TestABackupNeedsToWriteOnlyToItsTarget(t *testing.T) {
	store, bucket, at := storeWithOneKey(t)

	assert.NoError(t, store.Backup(t.Context(), t.TempDir(), ignoreSaved))
	assert.NoError(t, store.Backup(t.Context(), at("backups/1"), ignoreSaved))
	assert.Equal(t, len(bucket.Objects()), 5) // The backup also has its claim.

	assert.ErrorContains(t, store.Backup(t.Context(), at("protected"), ignoreSaved), "s3:PutObject")
	assert.ErrorContains(t, store.Backup(t.Context(), at(""), ignoreSaved), "TARGET needs a prefix")
}

func TestAnInterruptedBackupIsNoStore(t *testing.T) {
	store, _, at := storeWithOneKey(t)
	dir := t.TempDir()

	for _, target := range []string{dir, at("backups/1")} {
		ctx, interrupt := context.WithCancel(t.Context())
		err := store.Backup(ctx, target, func(string, int) { interrupt() })
		interrupt()

		assert.ErrorIs(t, err, context.Canceled)
		assert.ErrorContains(t, err, "interrupted: context canceled\nThe backup is unfinished")
		assert.ErrorContains(t, store.Backup(t.Context(), target, ignoreSaved), "not empty")
	}

	assert.ErrorIs(t, assert.Err(os.Stat(filepath.Join(dir, "format"))), os.ErrNotExist)
	assert.ErrorContains(t, assert.Err(Open(t.Context(), at("backups/1"), true)), `"backups/1/format" is gone`)
}

func TestTheErrorsOfABackupHideItsTarget(t *testing.T) {
	store, _, at := storeWithOneKey(t)
	t.Chdir(t.TempDir())
	t.Setenv("WITHIN", at("goferry/secret"))

	targets := []string{"env:WITHIN", "", "postgres://ann:secret@host/db", "password=secret", "s3:/secret", "s3://ann:secret@ledger"}
	for _, target := range targets {
		err := store.Backup(t.Context(), target, ignoreSaved)
		assert.ErrorContains(t, err, "nothing was saved")
		assert.NotContains(t, err.Error(), "secret")
	}
	assert.Equal(t, len(assert.Value(os.ReadDir("."))), 0)
}
