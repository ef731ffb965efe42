package s3_test

import (
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/minio"
	"github.com/goferry/goferry/internal/testenv/seaweed"
)

// This file starts the real servers.

var (
	serverName = flag.String("server", "seaweedfs", "the real server of the tests: seaweedfs or minio")
	overTLS    = flag.Bool("tls", false, "reach the real server through a proxy that ends TLS")
)

// The buckets of a server. The fake answers for any.
const (
	plainBucket     = "plain"
	versionedBucket = "versioned"
	expiringBucket  = "expiring"
)

var allBuckets = []string{plainBucket, versionedBucket, expiringBucket}

var (
	startShared = sync.OnceValues(func() (_ *server, err error) {
		switch *serverName {
		case "seaweedfs":
			started, err = startSeaweedFS()
		case "minio":
			started, err = startMinIO(minio.Config{})
		default:
			err = fmt.Errorf("-server=%s is neither seaweedfs nor minio", *serverName)
		}
		return started, err
	})
	started *server

	// network has the connections of all clients of the servers, which are on loopback.
	network = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 100, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
)

// serverAddress returns that of the server which all tests share. With -short it skips the test.
func serverAddress(t *testing.T) string {
	t.Helper()
	if testing.Short() {
		t.Skip("it needs a server")
	}

	shared, err := startShared()
	assert.Must(t, err)
	return shared.address
}

// ownMinIO returns the address of a server for this test alone. Without -server=minio it skips the test.
func ownMinIO(t *testing.T, config minio.Config) string {
	t.Helper()
	if *serverName != "minio" {
		t.Skip("it needs -server=minio")
	}

	own, err := startMinIO(config)
	assert.Must(t, err)
	t.Cleanup(func() { assert.NoError(t, own.stop()) })
	return own.address
}

func endpointOf(address string) string {
	if *overTLS {
		return "https://" + address
	}
	return "http://" + address
}

// serverClient has the checksums of config.LoadDefaultConfig. Over TLS it therefore sends bodies in chunks, as it does to AWS.
func serverClient(address string) *sdk.Client {
	return sdk.New(newClient(endpointOf(address), network).Options(), func(options *sdk.Options) {
		options.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenSupported
		options.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenSupported
	})
}

// server is a real one, with allBuckets.
type server struct {
	address string
	stop    func() error
}

func startSeaweedFS() (*server, error) {
	process, err := seaweed.Start(allBuckets...)
	if err != nil {
		return nil, err
	}
	return prepare(&server{process.Address, process.Stop}, nil)
}

// startMinIO gives it the credentials of SeaweedFS.
func startMinIO(config minio.Config) (*server, error) {
	config.AccessKey, config.SecretKey = seaweed.AccessKey, seaweed.SecretKey

	process, err := minio.Start(config)
	if err != nil {
		return nil, err
	}
	return prepare(&server{process.Address, process.Stop}, allBuckets)
}

// prepare creates the missing buckets of s, and enables the versioning of one. It stops s if it fails.
func prepare(s *server, missing []string) (*server, error) {
	if *overTLS {
		s = behindTLS(s)
	}
	ctx, client := context.Background(), serverClient(s.address)

	var err error
	for _, name := range missing {
		err = errors.Join(err, assert.Err(client.CreateBucket(ctx, &sdk.CreateBucketInput{Bucket: &name})))
	}
	err = errors.Join(err, assert.Err(client.PutBucketVersioning(ctx, &sdk.PutBucketVersioningInput{
		Bucket:                  aws.String(versionedBucket),
		VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
	})))

	if err != nil {
		return nil, errors.Join(err, s.stop())
	}
	return s, nil
}

func behindTLS(plain *server) *server {
	quiet := log.New(io.Discard, "", 0) // Tests cut connections on purpose.
	upstream := &http.Transport{MaxIdleConnsPerHost: 100}

	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: plain.address})
	proxy.Transport, proxy.ErrorLog = upstream, quiet

	front := httptest.NewUnstartedServer(proxy)
	front.Config.ErrorLog = quiet
	front.StartTLS()

	return &server{front.Listener.Addr().String(), func() error {
		front.Close()
		upstream.CloseIdleConnections()
		return plain.stop()
	}}
}
