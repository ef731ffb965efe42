// Package checks_test tests goferry and its manual through the wallet. These tests need this repository's internal
// packages, so they are kept apart from the files that people copy.
package checks_test

import (
	"context"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
)

const (
	walletDir = "../.."
	docsDir   = "../../../../../docs"
)

// binDir is a temporary directory for the wallet's executable.
var binDir string

func TestMain(m *testing.M) {
	var err error
	if binDir, err = os.MkdirTemp("", "wallet-"); err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(binDir)
	m.Run()
}

var build = sync.OnceValues(func() ([]byte, error) {
	// The test cache does not see what a child process reads. Listing the sources makes the result depend on them.
	if _, err := os.ReadDir(walletDir); err != nil {
		return nil, err
	}
	return exec.Command("go", "build", "-buildvcs=false", "-o", binDir, walletDir).CombinedOutput()
})

// program returns the path of the wallet's executable.
func program(t *testing.T) string {
	t.Helper()
	if out, err := build(); err != nil {
		t.Fatalf("build the wallet: %v\n%s", err, out)
	}
	return filepath.Join(binDir, "wallet")
}

// A program cannot be imported, so wallet_test.go repeats the wallet's definition.
func TestTheDefinitionIsTheWallets(t *testing.T) {
	t.Parallel()
	original, err := os.ReadFile(walletDir + "/wallet.go")
	assert.Must(t, err)
	repeated, err := os.ReadFile("wallet_test.go")
	assert.Must(t, err)

	if string(repeated) != strings.Replace(string(original), "package main", "package checks_test", 1) {
		t.Errorf("wallet_test.go must equal %s/wallet.go, except for the name of its package", walletDir)
	}
}

type Wallets = goferry.Service[Wallet, Command, Posted]

func openWallets(t *testing.T, db goferry.DB, wallet goferry.Definition[Wallet, Command, Posted]) *Wallets {
	t.Helper()
	wallets, err := goferry.Open(t.Context(), db, wallet)
	assert.Must(t, err)
	t.Cleanup(func() { assert.Must(t, wallets.Close(context.Background())) })
	return wallets
}
