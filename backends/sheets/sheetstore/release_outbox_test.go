package sheetstore_test

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

func TestReleaseD5a755d6(t *testing.T) {
	t.Parallel()
	resumeOutbox(t, "testdata/d5a755d6.json")
}

func TestRelease7337d578(t *testing.T) {
	t.Parallel()
	resumeOutbox(t, "testdata/7337d578.json")
}

func resumeOutbox(t *testing.T, fixture string) {
	if testing.Short() {
		t.Skip("it restores three spreadsheets")
	}

	dump, err := os.ReadFile(fixture)
	assert.Must(t, err)

	var cells map[string][][]any
	assert.Must(t, json.Unmarshal(dump, &cells))

	for name, resume := range outboxtest.ResumptionsD5a755d6() {
		t.Run(name, func(t *testing.T) {
			withBook(t, func(t *testing.T, b book) {
				b.restore(t, cells)
				resume(t, outbox.OnEngine[outboxtest.Receipt](b.engine(t)))
			})
		})
	}
}
