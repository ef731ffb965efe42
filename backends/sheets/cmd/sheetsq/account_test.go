package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/urfave/cli/v3"
	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/sheetstest"
)

func TestA403NamesTheAddressInTheKeyFile(t *testing.T) {
	t.Parallel()
	key := filepath.Join(t.TempDir(), "key.json")
	if err := os.WriteFile(key, []byte(`{"type": "service_account", "client_email": "robot@example.com"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	server := sheetstest.New(sheetstest.Options{Faults: func(sheetstest.Call) sheetstest.Fault {
		return sheetstest.Fault{Kind: sheetstest.Forbidden}
	}})
	connect := func(ctx context.Context, _ *cli.Command) (*sheetsv4.Service, error) { return server.Service(ctx) }

	var out strings.Builder
	status := run(t.Context(), connect, []string{"sheetsq", "status", "-spreadsheet", server.Create("book"), "-credentials", key}, &out, &out)
	if want := `share the spreadsheet with "robot@example.com"`; status != 1 || !strings.Contains(out.String(), want) {
		t.Errorf("got status %d and %q, want 1 and %q", status, out.String(), want)
	}
}
