package ctl_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/cmd/ferryctl/ctl"
	"github.com/goferry/goferry/cmd/ferryctl/internal/script"
	"github.com/goferry/goferry/cmd/ferryctl/internal/stores"
	"github.com/goferry/goferry/internal/assert"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){
		"ferryctl":     func() { ctl.Main() },
		"ours":         ours,
		"broken":       broken,
		"ordersctl":    ordersctl,
		"place-orders": placeOrders,
	})
}

// The scripts run on SQLite here, and on the servers in internal/servers.
func TestScripts(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{"records", "pipelines", "logs", "files"} {
		script.Run(t, "testdata/"+dir, func(env *testscript.Env) error {
			env.Setenv("STORE", "store.db")
			env.Setenv("COPY", "copy.db")
			return nil
		})
	}
}

// Account is a record, and its balance the view.
type Account struct{ Cents []int }

func balance(a Account) (sum int) {
	for _, cents := range a.Cents {
		sum += cents
	}
	return sum
}

// ours is ferryctl for the accounts above.
func ours() {
	ctl.Main(ctl.Records("accounts", func(engine durable.Engine) (audit.View[string, string], ctl.Keys[string]) {
		store := durable.New[string](engine, balance)
		return audit.WholeRecord(store), store.Keys
	}))
}

// broken makes a file with three accounts. The balance of "bolt" is late, and that of "crux" wrong.
func broken() {
	ctx := context.Background()
	db, err := sqlite.Open(ctx, os.Args[1], sqlite.Config{})
	if err != nil {
		panic(err)
	}
	defer db.Close()
	for key, view := range map[string]func(Account) int{"acme": balance, "bolt": nil, "crux": func(Account) int { return 99 }} {
		store := durable.New[string](db.Kind("accounts"), func(a Account) int { return view(a) })
		stored, err := store.Commit(ctx, key, backends.Record[Account]{}, backends.Record[Account]{Body: Account{[]int{5, 6}}, Behind: true})
		if view != nil {
			err = errors.Join(err, store.Project(ctx, key, stored))
		}
		if err != nil {
			panic(fmt.Sprint(key, ": ", err))
		}
	}
}

// The commands in docs/ferryctl.md and docs/service/ferryctl.md print what the pages show, apart from ages and fences.
func TestDocumentation(t *testing.T) {
	t.Parallel()
	page := slices.Concat(
		assert.Value(os.ReadFile("../../../docs/ferryctl.md")),
		assert.Value(os.ReadFile("../../../docs/service/ferryctl.md")))
	dir := t.TempDir()
	shop, err := stores.Open(t.Context(), filepath.Join(dir, "shop.db"), true)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(script.Seed(t.Context(), shop), shop.Close()); err != nil {
		t.Fatal(err)
	}
	varies := regexp.MustCompile(`fence \d+|\d+m?s\b|\d+ days|"oldestSeconds": [\d.]+| {2,}`)
	for _, block := range regexp.MustCompile("(?s)```console\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		got := ""
		for _, line := range regexp.MustCompile(`(?m)^\$ (.*)$`).FindAllStringSubmatch(block[1], -1) {
			words := strings.Fields(line[1])
			cmd := exec.Command(words[0], words[1:]...)
			cmd.Dir = dir
			out, _ := cmd.CombinedOutput() // Some exit with 1, because they find something.
			got += line[0] + "\n" + string(out)
		}
		if varies.ReplaceAllString(got, "#") != varies.ReplaceAllString(block[1], "#") {
			t.Errorf("got\n%s, want\n%s", got, block[1])
		}
	}
}
