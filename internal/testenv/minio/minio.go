// Package minio runs a private MinIO for tests. It listens only on loopback, and looks for no updates.
package minio

import (
	"errors"
	"fmt"
	"net/http"
	"os/exec"

	"github.com/goferry/goferry/internal/testenv/daemon"
)

// Config says which server to start.
type Config struct {
	// The server takes these credentials. The secret needs eight characters.
	AccessKey, SecretKey string

	// Pools is the number of server pools, each with four drives. Without any, the server has a single drive.
	Pools int

	// MaxRequests is how many requests the server takes at once, before it answers with 429. Zero leaves that to the server.
	MaxRequests int
}

// Server is a MinIO with its data in a temporary folder. Its clients need path-style addresses.
type Server struct {
	*daemon.Process

	// Address is its host and port.
	Address string
}

// Start makes a server without buckets, and returns when it takes writes.
func Start(config Config) (*Server, error) {
	program, err := exec.LookPath("minio")
	if err != nil {
		return nil, fmt.Errorf("%w: put MinIO on the PATH, or let .ci/run install it from conda-forge", err)
	}

	ports, err := daemon.FreePorts(1)
	if err != nil {
		return nil, err
	}

	s := &Server{Address: "127.0.0.1:" + ports[0]}
	s.Process, err = daemon.Start(program, config.environment(), func(dir string) []string {
		return append([]string{"server", "--quiet", "--address", s.Address}, config.drives(dir)...)
	})
	if err != nil {
		return nil, err
	}

	if err := s.Await(daemon.Request{Method: http.MethodGet, URL: "http://" + s.Address + "/minio/health/cluster"}); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

func (c Config) environment() []string {
	return []string{
		"MINIO_ROOT_USER=" + c.AccessKey,
		"MINIO_ROOT_PASSWORD=" + c.SecretKey,
		fmt.Sprint("MINIO_API_REQUESTS_MAX=", c.MaxRequests),
		"MINIO_UPDATE=off",
		"MINIO_BROWSER=off",
		"MINIO_CI_CD=1", // It lets folders of the system's disk be drives.
	}
}

func (c Config) drives(dir string) (drives []string) {
	if c.Pools == 0 {
		return []string{dir + "/drive"}
	}

	for pool := range c.Pools {
		drives = append(drives, fmt.Sprintf("%s/pool%d/drive{1...4}", dir, pool))
	}
	return drives
}
