// Package seaweed runs a private SeaweedFS, whose S3 interface has conditional writes, for tests. It listens only on
// loopback, and sends no telemetry.
package seaweed

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/goferry/goferry/internal/testenv/daemon"
)

// The server takes these credentials, and any region. Its clients need path-style addresses.
const (
	AccessKey = "dummy"
	SecretKey = "dummy-secret"
)

// Each role has two ports: one for HTTP, and then one for gRPC.
var roles = []string{"s3", "filer", "master", "volume"}

// Server is a SeaweedFS with its data in a temporary folder.
type Server struct {
	// Address is the host and port of its S3 interface.
	Address string

	ports   []string
	process *daemon.Process
}

// Endpoint returns the URL of the S3 interface.
func (s *Server) Endpoint() string { return "http://" + s.Address }

// Start makes a server with these buckets, and returns when it takes writes.
func Start(buckets ...string) (*Server, error) {
	program, err := exec.LookPath("weed")
	if err != nil {
		return nil, fmt.Errorf("%w: put SeaweedFS 4 on the PATH, or let .ci/run install it from conda-forge", err)
	}

	ports, err := daemon.FreePorts(2 * len(roles))
	if err != nil {
		return nil, err
	}

	s := &Server{Address: "127.0.0.1:" + ports[0], ports: ports}
	s.process, err = daemon.Start(program, []string{"AWS_ACCESS_KEY_ID=" + AccessKey, "AWS_SECRET_ACCESS_KEY=" + SecretKey}, s.args)
	if err != nil {
		return nil, err
	}

	if err := s.await(buckets); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

// Stop ends the server, and removes its data.
func (s *Server) Stop() error {
	err := s.process.Stop()

	// No flag moves these sockets into the server's folder.
	for _, port := range s.ports {
		sockets, _ := filepath.Glob("/tmp/seaweedfs-*-grpc-" + port + ".sock")
		for _, socket := range sockets {
			_ = os.Remove(socket)
		}
	}
	return err
}

func (s *Server) args(dir string) []string {
	args := []string{
		"-logtostderr", "server", "-dir=" + dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
		"-master.telemetry=false", "-master.volumeSizeLimitMB=256", "-master.raftHashicorp", "-master.electionTimeout=1s",
		"-volume.max=100", "-volume.minFreeSpace=0",
		"-filer", "-filer.localSocket=" + filepath.Join(dir, "filer.sock"),
		"-s3", "-s3.port.iceberg=0", "-s3.localSocket=" + filepath.Join(dir, "s3.sock"),
	}
	for i, role := range roles {
		args = append(args, "-"+role+".port="+s.ports[2*i], "-"+role+".port.grpc="+s.ports[2*i+1])
	}
	return args
}

// keepEmptyFolders avoids a fault of the server that would fail tests at random: it can hide an object that is written while
// it removes that object's empty folder. The price is that a listing of over 1,000 folders ends early if some are empty, so
// this is no setting for production.
var keepEmptyFolders = http.Header{"Seaweed-X-Amz-Allow-Empty-Folders": {"true"}}

// await creates the buckets, which are folders of the filer, and their volumes. A new server takes 15 seconds for its
// second volume, and would let the first concurrent writes time out meanwhile.
func (s *Server) await(buckets []string) error {
	filer, master := "http://127.0.0.1:"+s.ports[2], "http://127.0.0.1:"+s.ports[4]

	requests := []daemon.Request{{Method: http.MethodGet, URL: s.Endpoint() + "/status"}}
	for _, name := range buckets {
		folder := filer + "/buckets/" + name
		file := folder + "/first"
		requests = append(requests,
			daemon.Request{Method: http.MethodGet, URL: master + "/vol/grow?count=7&collection=" + name},
			daemon.Request{Method: http.MethodPut, URL: file, Body: "data"},
			daemon.Request{Method: http.MethodPut, URL: folder + "?tagging", Header: keepEmptyFolders},
			daemon.Request{Method: http.MethodDelete, URL: file})
	}
	return s.process.Await(requests...)
}
