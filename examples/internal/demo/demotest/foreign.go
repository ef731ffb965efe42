package demotest

import (
	"bytes"
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/goferry/goferry/examples/internal/demo"
	"github.com/goferry/goferry/internal/assert"
)

// OldFiles checks that an example refuses the file in each dump that matches a pattern, says what to do, and leaves
// the file as it is.
func OldFiles(t *testing.T, broken string, build Build, pattern string) {
	dumps := assert.Value(filepath.Glob(pattern))
	if len(dumps) == 0 {
		t.Fatalf("no dump matches %s", pattern)
	}

	for _, dump := range dumps {
		t.Run(dump, func(t *testing.T) {
			path := restore(t, dump)
			before := assert.Value(os.ReadFile(path))

			var stdout, stderr bytes.Buffer
			code := demo.Run(t.Context(), []string{"-store", "sqlite:" + path, "-entries", "4"}, nil, &stdout, &stderr, broken, build)

			assert.Equal(t, code, 1)
			assert.Equal(t, stdout.String(), "")
			assert.Equal(t, stderr.String(),
				"-store sqlite:"+path+": another example or an earlier release has written its accounts: delete it, or name another\n")
			if !bytes.Equal(assert.Value(os.ReadFile(path)), before) {
				t.Error("the file has changed")
			}
		})
	}
}

// restore makes a SQLite file of a dump, and returns its path.
func restore(t *testing.T, dump string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "old ledger #1") // The name needs escaping in a URI.
	db := assert.Value(sql.Open("sqlite", path))

	_, err := db.ExecContext(t.Context(), "PRAGMA synchronous = OFF; PRAGMA journal_mode = WAL;"+string(assert.Value(os.ReadFile(dump))))
	assert.Must(t, errors.Join(err, db.Close()))
	return path
}
