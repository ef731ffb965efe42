package s3_test

import (
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
	"github.com/goferry/goferry/internal/testenv/minio"
)

// refusalsOf counts how often Open calls a bucket unsafe for one of some new stores. It may fail in no other way.
func refusalsOf(t *testing.T, stores int, address, bucket string) (refusals int) {
	for range stores {
		_, err := s3.Open(t.Context(), serverClient(address), bucket, newPrefix())
		if errors.Is(err, s3.ErrUnsafe) {
			refusals++
		} else {
			assert.NoError(t, err)
		}
	}
	return refusals
}

// The other tests would take the CPU, so that writes no longer race.
func TestOpenRefusesTwoPoolsOfMinIO(t *testing.T) {
	address := ownMinIO(t, minio.Config{Pools: 2})

	for _, bucket := range []string{plainBucket, versionedBucket} {
		if refusals := refusalsOf(t, 20, address, bucket); refusals < 19 {
			t.Errorf("%s: got %d refusals of 20, want at least 19", bucket, refusals)
		}
	}
}

func TestOpenAcceptsASoundServer(t *testing.T) {
	t.Parallel()

	servers := map[string]func(*testing.T) string{
		"shared":            serverAddress,
		"one pool of MinIO": func(t *testing.T) string { return ownMinIO(t, minio.Config{Pools: 1}) },
	}
	for name, start := range servers {
		t.Run(name, func(t *testing.T) {
			address := start(t)
			assert.Equal(t, refusalsOf(t, 5, address, plainBucket), 0)
			assert.Equal(t, refusalsOf(t, 5, address, versionedBucket), 0)
		})
	}
}

// It asks for a pause of a minute, which no caller would wait for.
func TestABusyMinIOFailsNoInput(t *testing.T) {
	address := ownMinIO(t, minio.Config{MaxRequests: 2})

	var refusals atomic.Int64
	counting := fakebucket.Func(func(r *http.Request) (*http.Response, error) {
		reply, err := network.Do(r)
		if err == nil && reply.StatusCode == http.StatusTooManyRequests {
			refusals.Add(1)
			assert.Equal(t, reply.Header.Get("Retry-After"), "60")
		}
		return reply, err
	})
	c := openCounter(t, open(t, newClient(endpointOf(address), counting), newPrefix()).Kind("test"))
	refusals.Store(0)

	var callers sync.WaitGroup
	for key := range 20 {
		callers.Go(func() {
			for n := range 5 {
				got, err := c.try(fmt.Sprint(key), fmt.Sprint(n))
				assert.NoError(t, err)
				assert.Equal(t, got, n+1)
			}
		})
	}
	callers.Wait()

	if refusals.Load() == 0 {
		t.Error("the server was never busy")
	}
}
