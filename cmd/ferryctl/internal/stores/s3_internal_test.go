package stores

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/goferry/goferry/cmd/ferryctl/internal/awsenv"
	"github.com/goferry/goferry/internal/assert"
)

func TestS3Addresses(t *testing.T) {
	t.Parallel()

	valid := map[string]s3Address{
		"s3://ledger":      {bucket: "ledger", prefix: "goferry"},
		"s3://ledger/":     {bucket: "ledger", prefix: "goferry"},
		"s3://a.b/shop/1/": {bucket: "a.b", prefix: "shop/1", hasPrefix: true},
		"s3://ledger?region=auto&endpoint=http://127.0.0.1:8333": {"ledger", "goferry", "auto", "http://127.0.0.1:8333", false},
	}
	for address, want := range valid {
		assert.Equal(t, assert.Value(parseS3(address)), want)
	}

	invalid := []string{
		"s3://", "s3://key:secret@ledger", "s3://key:secret/1@ledger", "s3://localhost:8333/secret", "s3://ledger/a#secret",
		"s3://ledger?secret=1", "s3://ledger?region=a&region=secret", "s3://ledger?region=a;secret",
		"s3://ledger?endpoint=", "s3://ledger?endpoint=secret:8333", "s3://ledger?endpoint=http://key:secret@host",
	}
	for _, address := range invalid {
		_, err := parseS3(address)
		assert.ErrorContains(t, err, "S3 address")
		assert.NotContains(t, fmt.Sprint(err), "secret")
	}
}

// serveS3 returns the endpoint of a server, and the number of its connections.
func serveS3(t *testing.T, handler http.HandlerFunc) (endpoint string, connections *atomic.Int64) {
	awsenv.Isolate(t)

	connections = new(atomic.Int64)
	server := httptest.NewUnstartedServer(handler)
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}

	server.Start()
	t.Cleanup(server.Close)
	return server.URL, connections
}

func TestTheS3ClientKeepsItsConnections(t *testing.T) {
	const atOnce = 128

	var arrived [2]sync.WaitGroup
	endpoint, connections := serveS3(t, func(w http.ResponseWriter, r *http.Request) {
		wave := &arrived[assert.Value(strconv.Atoi(path.Base(r.URL.Path)))]
		wave.Done()
		wave.Wait()
		w.WriteHeader(http.StatusNoContent)
	})
	client := assert.Value(s3Address{region: "any", endpoint: endpoint}.client(t.Context()))

	for wave := range arrived {
		arrived[wave].Add(atOnce)

		var requests sync.WaitGroup
		for range atOnce {
			requests.Go(func() {
				request := &sdk.DeleteObjectInput{Bucket: aws.String("ledger"), Key: aws.String(strconv.Itoa(wave))}
				assert.NoError(t, assert.Err(client.DeleteObject(t.Context(), request)))
			})
		}
		requests.Wait()
	}

	// On a busy machine, net/http can drop a connection whose reply has overtaken the end of its request.
	if opened := connections.Load(); opened > atOnce*3/2 {
		t.Errorf("two waves of %d requests have opened %d connections", atOnce, opened)
	}
}
