package main

import (
	"os"
	"regexp"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// nginx.conf hashes all requests of a wallet alike, and different wallets differently.
func TestTheProxyHashesTheWallet(t *testing.T) {
	t.Parallel()
	config, err := os.ReadFile("nginx.conf")
	assert.Must(t, err)

	rule := regexp.MustCompile(`(?s)map \$request_uri \$wallet \{\s+~(\S+) +\$1;.*hash \$wallet consistent;`).FindSubmatch(config)
	if rule == nil {
		t.Fatal("nginx.conf does not hash a variable that it maps from the URI")
	}

	pattern := regexp.MustCompile(string(rule[1]))
	for _, name := range []string{"alice", "bob", "acme%2Falice"} {
		for _, operation := range []string{"", "?fresh=1", "/deposits", "/deposits?cents=5", "/deposit", "/withdraw", "/transfer", "/history?before=2", "/requests/7"} {
			uri := "/wallets/" + name + operation
			if got := pattern.FindStringSubmatch(uri); len(got) != 2 || got[1] != name {
				t.Errorf("%s: got the match %q, want %q", uri, got, name)
			}
		}
	}
}
