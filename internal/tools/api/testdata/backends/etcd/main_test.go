package etcd_test

import (
	"log"
	"net"
	"testing"
)

// The example names etcd's default address and expects Open to fail before connecting. Holding the
// port ensures that a regression cannot reach a developer's own etcd, where Open would migrate data.
func TestMain(m *testing.M) {
	listener, err := net.Listen("tcp", "127.0.0.1:2379")
	if err != nil {
		log.Fatalf("the example needs etcd's default port to be free: %v", err)
	}
	defer listener.Close()
	m.Run()
}
