package servers

import (
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/goferry/goferry/cmd/ferryctl/internal/awsenv"
	"github.com/goferry/goferry/cmd/ferryctl/internal/script"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/seaweed"
)

// It is not parallel, because the commands of the scripts that run in this process read its environment.
func TestS3(t *testing.T) {
	server, err := seaweed.Start("ledger")
	assert.Must(t, err)
	t.Cleanup(func() { assert.NoError(t, server.Stop()) })

	variables := awsenv.Isolate(t)

	var n atomic.Int64
	sqlite := func() string { return fmt.Sprintf("store%d.db", n.Add(1)) }
	s3 := func() string {
		return fmt.Sprintf("s3://ledger/s%d?region=any&endpoint=%s", n.Add(1), server.Endpoint())
	}

	tests := []struct {
		dir      string
		from, to func() string
	}{
		{scripts + "records", s3, sqlite},
		{scripts + "records", sqlite, s3},
		{scripts + "pipelines", s3, s3},
		{"testdata/refused", sqlite, s3},
		{"testdata/s3", s3, sqlite},
	}
	for _, test := range tests {
		t.Run(filepath.Base(test.dir), func(t *testing.T) {
			script.Run(t, test.dir, func(env *testscript.Env) error {
				for name, value := range variables {
					env.Setenv(name, value)
				}
				env.Setenv("ENDPOINT", server.Endpoint())
				return addresses(test.from, test.to)(env)
			})
		})
	}
}
