package main

import (
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/goferry/goferry/internal/assert"
)

// It sets the environment, so it is not parallel.
func TestTheClientKeepsAConnectionForEachBatch(t *testing.T) {
	const waves, batches = 4, 150

	// The server answers only when a whole wave has arrived, so that each request needs a connection of its own.
	arrivals := make([]sync.WaitGroup, waves)
	for wave := range arrivals {
		arrivals[wave].Add(batches)
	}

	var requests, connections atomic.Int64
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		wave := &arrivals[(requests.Add(1)-1)/batches]
		wave.Done()
		wave.Wait()
	}))
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	server.Start()
	defer server.Close()

	useOnly(t, server.URL)
	client := assert.Value(newClient(t.Context()))

	for range waves {
		var wave sync.WaitGroup
		for range batches {
			wave.Go(func() {
				assert.NoError(t, assert.Err(client.HeadBucket(t.Context(), &sdk.HeadBucketInput{Bucket: new(bucketName)})))
			})
		}
		wave.Wait()
	}
	assert.Equal(t, connections.Load(), batches)
}
