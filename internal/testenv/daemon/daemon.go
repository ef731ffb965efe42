// Package daemon runs a server of HTTP for tests, with its data and its log in a temporary folder.
package daemon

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

// Process is a running server. Make one with [Start].
type Process struct {
	cmd    *exec.Cmd
	exited chan struct{}
}

// Start runs a program in a new temporary folder, with the arguments that args returns for that folder. The program gets
// no environment but env, because ours could name a proxy, a configuration or real credentials.
func Start(program string, env []string, args func(dir string) []string) (*Process, error) {
	dir, err := os.MkdirTemp("", filepath.Base(program))
	if err != nil {
		return nil, err
	}

	p := &Process{cmd: exec.Command(program, args(dir)...), exited: make(chan struct{})}
	p.cmd.Env = append([]string{"HOME=" + dir, "TMPDIR=" + dir}, env...)
	p.cmd.Dir = dir
	p.cmd.SysProcAttr = dieWithParent()

	if err := p.run(); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return p, nil
}

func (p *Process) logFile() string { return filepath.Join(p.cmd.Dir, "log") }

func (p *Process) run() error {
	log, err := os.Create(p.logFile())
	if err != nil {
		return err
	}
	defer log.Close()

	p.cmd.Stdout, p.cmd.Stderr = log, log
	if err := p.cmd.Start(); err != nil {
		return err
	}

	go func() {
		defer close(p.exited)
		_ = p.cmd.Wait() // It ends only by a failure, or by Stop.
	}()
	return nil
}

// Stop ends the server, and removes its folder.
func (p *Process) Stop() error {
	_ = p.cmd.Process.Kill() // It may have exited.
	<-p.exited
	return os.RemoveAll(p.cmd.Dir)
}

// Request is one that a server answers with success once it is ready.
type Request struct {
	Method, URL, Body string
	Header            http.Header
}

// Await sends each request until it succeeds, for two minutes in all. Its error has the server's log.
func (p *Process) Await(requests ...Request) error {
	deadline := time.After(2 * time.Minute)

	for len(requests) > 0 {
		err := requests[0].send()
		if err == nil {
			requests = requests[1:]
			continue
		}

		select {
		case <-p.exited:
			return p.failure("has exited", err)
		case <-deadline:
			return p.failure("has not started", err)
		case <-time.After(100 * time.Millisecond):
		}
	}
	return nil
}

func (p *Process) failure(what string, err error) error {
	log, _ := os.ReadFile(p.logFile())
	return fmt.Errorf("%s %s: %w\n%s", p.cmd.Path, what, err, log)
}

func (r Request) send() error {
	request, err := http.NewRequest(r.Method, r.URL, strings.NewReader(r.Body))
	if err != nil {
		return err
	}
	request.Header = r.Header

	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}
	reply, err := client.Do(request)
	if err != nil {
		return err
	}
	defer reply.Body.Close()

	if reply.StatusCode >= 300 {
		return fmt.Errorf("%s %s: %s", r.Method, r.URL, reply.Status)
	}
	return nil
}

// FreePorts returns n different ports of loopback on which nothing listens.
func FreePorts(n int) (ports []string, err error) {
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
