package s3_test

import (
	"net/http"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
)

func TestABackupTargetOutlastsThrottlesAndLostReplies(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		source, target := newInstantFake(), newFake()
		db := process(source.Do, everyWrite)
		fill(t, kindOn(source.Do, everyWrite), "id", writesForAnIndex, 1)
		assert.Value(db.Kind("test").Commit(t.Context(), "late", 0, durable.StoredRecord{Body: []byte("{}"), Behind: true}))

		target.SetLifecycle("<Rule><Status>Enabled</Status><Expiration><Days>30</Days></Expiration></Rule>")
		target.SetFaults(fakebucket.Faults{SlowDown: 0.2, LostReplies: 1})

		save, err := db.BackupTarget(t.Context(), fakeClient(target.Do), "backups", "goferry")
		assert.Must(t, err)
		assert.Must(t, db.Backup(t.Context(), save))

		assertSameStore(t, target, source)
		assert.Equal(t, string(target.Objects()["goferry/format"]), "goferry 1\n")
	})
}

func TestABackupTargetMustBeEmptyAndOutsideTheStore(t *testing.T) {
	t.Parallel()
	bucket := newInstantFake()
	bucket.Restore(map[string][]byte{"used/notes.txt": nil, "folder/": nil})
	db := open(t, fakeClient(bucket.Do), s3.Config{Prefix: "shop/ledger"})

	tests := []struct{ bucket, prefix, refusal string }{
		{plainBucket, "used", "not empty"},
		{plainBucket, "shop", "not empty"},
		{plainBucket, "shop/ledger/", "not empty"},
		{plainBucket, "shop/ledger/backup", "within that of the store"},
		{plainBucket, "../up", "must be a folder"},
		{plainBucket, "shop/ledger2", ""},
		{plainBucket, "folder", ""},
		{"other", "shop/ledger/backup", ""},
	}
	for _, test := range tests {
		_, err := db.BackupTarget(t.Context(), fakeClient(bucket.Do), test.bucket, test.prefix)
		if test.refusal == "" {
			assert.NoError(t, err)
		} else {
			assert.ErrorContains(t, err, test.refusal)
		}
	}

	forbidden := fakeClient(func(*http.Request) (*http.Response, error) { return denied() })
	assert.ErrorContains(t, assert.Err(db.BackupTarget(t.Context(), forbidden, "other", "new")), "s3:ListBucket")
}

// The second has found the prefix empty, and the first then runs to its end.
func TestTwoBackupsDoNotMixInOneTarget(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		source, target := newInstantFake(), newInstantFake()
		db := process(source.Do, everyWrite)
		fill(t, kindOn(source.Do, everyWrite), "id", 2, 2)

		late := before(target, func(r *http.Request) bool { return r.Method == http.MethodPut }, func() {
			save := assert.Value(db.BackupTarget(t.Context(), fakeClient(target.Do), "backups", "goferry"))
			assert.Must(t, db.Backup(t.Context(), save))
		})

		_, err := db.BackupTarget(t.Context(), fakeClient(late), "backups", "goferry")
		assert.ErrorContains(t, err, "another backup has taken the prefix")
		assertSameStore(t, target, source)
	})
}

func TestABackupTargetReplacesNoObject(t *testing.T) {
	t.Parallel()
	target := newInstantFake()
	save := assert.Value(process(target.Do, realSize).BackupTarget(t.Context(), fakeClient(target.Do), "backups", "monday"))

	assert.Must(t, save("name", []byte("first")))
	assert.ErrorContains(t, save("name", []byte("second")), "it exists with other content")
	assert.Equal(t, string(target.Objects()["monday/name"]), "first")
}
