// Package seaweed runs a private SeaweedFS, whose S3 interface has conditional writes, for tests. It listens only on
// loopback, and sends no telemetry.
package seaweed

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// The server takes these credentials, and any region. Its clients need path-style addresses.
const (
	AccessKey = "dummy"
	SecretKey = "dummy"
)

// Server is a SeaweedFS with its data in a temporary folder.
type Server struct {
	// Address is the host and port of its S3 interface.
	Address string

	dir    string
	ports  []string
	filer  string
	master string
	cmd    *exec.Cmd
	exited chan struct{}
}

// Endpoint returns the URL of the S3 interface.
func (s *Server) Endpoint() string { return "http://" + s.Address }

// Start makes a server with these buckets, and returns when it takes writes.
func Start(buckets ...string) (*Server, error) {
	program, err := exec.LookPath("weed")
	if err != nil {
		return nil, fmt.Errorf("%w: put SeaweedFS 4 on the PATH, or let .ci/run install it from conda-forge", err)
	}

	dir, err := os.MkdirTemp("", "weed")
	if err != nil {
		return nil, err
	}

	s := &Server{dir: dir, exited: make(chan struct{})}
	if err := s.run(program); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}

	if err := s.await(buckets); err != nil {
		log, _ := os.ReadFile(s.logFile())
		return nil, errors.Join(fmt.Errorf("%w\n%s", err, log), s.Stop())
	}
	return s, nil
}

// Stop ends the server, and removes its data.
func (s *Server) Stop() error {
	_ = s.cmd.Process.Kill() // It may have exited.
	<-s.exited

	// No flag moves these sockets into the server's folder.
	for _, port := range s.ports {
		sockets, _ := filepath.Glob("/tmp/seaweedfs-*-grpc-" + port + ".sock")
		for _, socket := range sockets {
			_ = os.Remove(socket)
		}
	}
	return os.RemoveAll(s.dir)
}

func (s *Server) logFile() string { return filepath.Join(s.dir, "log") }

func (s *Server) run(program string) error {
	roles := []string{"s3", "filer", "master", "volume"}
	ports, err := freePorts(2 * len(roles))
	if err != nil {
		return err
	}
	s.ports = ports
	s.Address = "127.0.0.1:" + ports[0]
	s.filer = "http://127.0.0.1:" + ports[2]
	s.master = "http://127.0.0.1:" + ports[4]

	args := []string{
		"-logtostderr", "server", "-dir=" + s.dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
		"-master.telemetry=false", "-master.volumeSizeLimitMB=256", "-master.raftHashicorp", "-master.electionTimeout=1s",
		"-volume.max=100", "-volume.minFreeSpace=0",
		"-filer", "-filer.localSocket=" + filepath.Join(s.dir, "filer.sock"),
		"-s3", "-s3.port.iceberg=0", "-s3.localSocket=" + filepath.Join(s.dir, "s3.sock"),
	}
	for i, role := range roles {
		args = append(args, "-"+role+".port="+ports[2*i], "-"+role+".port.grpc="+ports[2*i+1])
	}

	log, err := os.Create(s.logFile())
	if err != nil {
		return err
	}
	defer log.Close()

	// The server gets no other environment, which could name a proxy, a configuration or real credentials.
	s.cmd = exec.Command(program, args...)
	s.cmd.Env = []string{"HOME=" + s.dir, "TMPDIR=" + s.dir, "AWS_ACCESS_KEY_ID=" + AccessKey, "AWS_SECRET_ACCESS_KEY=" + SecretKey}
	s.cmd.Dir = s.dir
	s.cmd.Stdout, s.cmd.Stderr = log, log
	s.cmd.SysProcAttr = dieWithParent()
	if err := s.cmd.Start(); err != nil {
		return err
	}

	go func() {
		defer close(s.exited)
		_ = s.cmd.Wait() // It ends only by a failure, or by Stop.
	}()
	return nil
}

func freePorts(n int) (ports []string, err error) {
	for range n {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer listener.Close()

		ports = append(ports, fmt.Sprint(listener.Addr().(*net.TCPAddr).Port))
	}
	return ports, nil
}

// await creates the buckets, which are folders of the filer, and their volumes. A new server takes 15 seconds for its
// second volume, and would let the first concurrent writes time out meanwhile.
func (s *Server) await(buckets []string) error {
	type request struct{ method, url, body string }

	requests := []request{{http.MethodGet, s.Endpoint() + "/status", ""}}
	for _, name := range buckets {
		file := s.filer + "/buckets/" + name + "/first"
		requests = append(requests,
			request{http.MethodGet, s.master + "/vol/grow?count=7&collection=" + name, ""},
			request{http.MethodPut, file, "data"},
			request{http.MethodDelete, file, ""})
	}

	deadline := time.After(2 * time.Minute)
	for len(requests) > 0 {
		err := send(requests[0].method, requests[0].url, requests[0].body)
		if err == nil {
			requests = requests[1:]
			continue
		}

		select {
		case <-s.exited:
			return errors.New("SeaweedFS has exited")
		case <-deadline:
			return fmt.Errorf("SeaweedFS has not started: %w", err)
		case <-time.After(100 * time.Millisecond):
		}
	}
	return nil
}

func send(method, url, body string) error {
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return err
	}

	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}
	reply, err := client.Do(request)
	if err != nil {
		return err
	}
	defer reply.Body.Close()

	if reply.StatusCode >= 300 {
		return fmt.Errorf("%s %s: %s", method, url, reply.Status)
	}
	return nil
}
