package sqlite_test

import (
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/suites/servicetest"
)

func TestServiceCalls(t *testing.T) {
	t.Parallel()
	slow(t)
	servicetest.Run(t, servicetest.Store{Open: func(t *testing.T) goferry.DB { return open(t, newFile(t), sqlite.Config{}) }})
}

func TestRelease39af6d8d(t *testing.T) {
	t.Parallel()
	servicetest.Resume39af6d8d(t, open(t, fixture(t, "39af6d8d", ""), sqlite.Config{}))
}

func TestRelease9764680b(t *testing.T) {
	t.Parallel()
	servicetest.Resume9764680b(t, open(t, fixture(t, "9764680b", ""), sqlite.Config{}))
}

func TestRelease6e9a9035(t *testing.T) {
	t.Parallel()
	servicetest.Resume6e9a9035(t, open(t, fixture(t, "6e9a9035", ""), sqlite.Config{}))
}

func TestReleaseC356395(t *testing.T) {
	t.Parallel()
	servicetest.ResumeC356395(t, open(t, fixture(t, "c356395", ""), sqlite.Config{}))
}
