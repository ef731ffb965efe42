package postgres_test

import (
	"log"
	"testing"

	"github.com/goferry/goferry/internal/testenv/pgserver"
)

// server is what the example connects to.
var server *pgserver.Server

func TestMain(m *testing.M) {
	var err error
	if server, err = pgserver.Start(); err != nil {
		log.Fatal(err)
	}
	defer server.Close()
	m.Run()
}
