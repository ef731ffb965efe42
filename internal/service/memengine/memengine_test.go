package memengine_test

import (
	"testing"

	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/internal/service/memengine"
)

func TestConformance(t *testing.T) {
	t.Parallel()
	enginetest.Logs(t, func(string) memengine.Engine { return memengine.New() }, enginetest.Options{})
}
