package stores

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
)

// These tests only look at addresses. Those that connect are in internal/servers.

func TestSchemeOf(t *testing.T) { // Not parallel: it changes the directory.
	t.Chdir(t.TempDir())

	for _, name := range []string{"year=2026.db", "user=app password=x"} {
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	tests := map[string]string{
		"shop.db":                   "sqlite",
		"year=2026.db":              "sqlite",
		"./user=app":                "sqlite",
		"sqlite:user=app":           "sqlite",
		"user=app password=x":       "postgres",
		" dbname = shop":            "postgres",
		"service=shop":              "postgres",
		"sslmode=require":           "postgres",
		"app.tenant=1 dbname=shop":  "postgres",
		"user=app password=a://b":   "postgres",
		"postgresql:///shop?user=a": "postgresql",
	}
	for address, want := range tests {
		if got := schemeOf(address); got != want {
			t.Errorf("%q: got %s, want %s", address, got, want)
		}
	}
}

func TestAMistypedAddressIsNoFile(t *testing.T) {
	t.Parallel()

	for _, address := range []string{"postgres:secret@db", "postgres:/app:secret@db/shop", "postgres//app:secret@db", "app:secret@db/shop", "ENV:secret", "MongoDB:secret"} {
		if err := checkPath(address); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v, want an error without the address", address, err)
		}
	}

	for _, path := range []string{"postgres.db", "postgres/shop.db", "shop-12:30.db", "ann@example.db", `C:\Users\ann@example\shop.db`} {
		if err := checkPath(path); err != nil {
			t.Errorf("%q: got %v, want a file", path, err)
		}
	}
}

func TestHideAfterOpen(t *testing.T) {
	t.Parallel()

	store := &Store{secrets: secretsIn("postgres://app:x@/caf%C3%A9")}
	tests := map[error]string{
		&backends.Error{Class: backends.ErrRefused, Err: errors.New("user=app database=café: apply")}: "user=*** database=***: apply",
		errors.New(`it has no kind "app"`): `it has no kind "app"`,
	}
	for err, want := range tests {
		if got := fmt.Sprint(store.Hide(err)); got[len(got)-len(want):] != want {
			t.Errorf("got %q, want it to end with %q", got, want)
		}
	}
}

func TestAnEtcdAddressHasNoParameterWithoutEffect(t *testing.T) {
	t.Parallel()

	for _, address := range []string{"etcd://db?prefix=shop", "etcd://db?cacert=ca.pem", "etcds://db?ca=ca.pem"} {
		parsed, err := url.Parse(address)
		if err == nil {
			_, _, err = etcdConfig(parsed)
		}
		if err == nil || !strings.Contains(err.Error(), "without effect") {
			t.Errorf("%q: got %v, want a refusal", address, err)
		}
	}
}
