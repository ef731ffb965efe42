package servers

import (
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/cmd/ferryctl/internal/script"
	"github.com/goferry/goferry/internal/testenv/instances"
)

func TestMongoDB(t *testing.T) {
	t.Parallel()
	cluster, err := mongotest.Start(t.Context(), mongotest.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cluster.Close() })
	socket := filepath.Dir(instances.Postgres(t).Socket())

	var n atomic.Int64
	mongodb := func() string { return fmt.Sprint(cluster.URI("test"), "&collection=C", n.Add(1)) }
	postgres := func() string {
		return fmt.Sprint("postgres:///postgres?user=postgres&host=", socket, "&schema=s", n.Add(1))
	}
	for _, dir := range []string{"records", "logs"} {
		t.Run(dir+" from postgres", func(t *testing.T) { script.Run(t, scripts+dir, addresses(postgres, mongodb)) })
		t.Run(dir, func(t *testing.T) { script.Run(t, scripts+dir, addresses(mongodb, mongodb)) })
	}
	t.Run("pipelines", func(t *testing.T) { script.Run(t, scripts+"pipelines", addresses(mongodb, mongodb)) })
}
