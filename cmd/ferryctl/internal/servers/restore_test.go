package servers

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/cmd/ferryctl/internal/awsenv"
	"github.com/goferry/goferry/cmd/ferryctl/internal/stores"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/seaweed"
)

var withAWSCLI = flag.Bool("awscli", false, "also run the manual's commands of the AWS CLI, which must be on the PATH")

var (
	restoredKinds = []string{"wallets", "heads"}
	restoredKeys  = []string{"ann", "heads", "format", "", "a/../b c*", strings.Repeat("long ", 50)}
)

// storeForTheAWSCLI returns the manual's store, on a server with its buckets. It sets the environment, so the test cannot
// be parallel.
func storeForTheAWSCLI(t *testing.T) *stores.Store {
	if !*withAWSCLI {
		t.Skip("it needs the flag -awscli")
	}
	assert.Must(t, assert.Err(exec.LookPath("aws")))

	server, err := seaweed.Start("ledger", "backups")
	assert.Must(t, err)
	t.Cleanup(func() { assert.NoError(t, server.Stop()) })

	awsenv.Isolate(t)
	t.Setenv("AWS_REGION", "us-east-1")
	t.Setenv("AWS_ENDPOINT_URL", server.Endpoint())

	return assert.Value(stores.Open(t.Context(), "s3://ledger/goferry", true))
}

func TestRestoreWithTheAWSCLI(t *testing.T) {
	live := storeForTheAWSCLI(t)
	backUp, restore := manualsCommands(t, "## Backup and restore")
	fillForARestore(t, live)

	tests := map[string]string{"folder": filepath.Join(t.TempDir(), "monday"), "prefix": "s3://backups/ledger/monday/"}
	for name, target := range tests {
		t.Run(name, func(t *testing.T) {
			t.Setenv("BACKUP", target)
			restored := "s3://ledger/from-" + name
			restore := strings.ReplaceAll(restore, "s3://ledger/restored", restored)

			assert.Must(t, shell(backUp))

			// Until its last command has run, a restore is no store.
			allButLast, _, _ := strings.Cut(restore, "&&")
			assert.Must(t, shell(allButLast))
			assert.ErrorContains(t, assert.Err(stores.Open(t.Context(), restored, true)), "unfinished restore")

			assert.Must(t, shell(restore))
			store, err := stores.Open(t.Context(), restored, false)
			assert.Must(t, err)

			for _, kind := range restoredKinds {
				assertSameKind(t, store.Kind(kind), live.Kind(kind))
			}
		})
	}
}

func TestUndoADeleteWithTheAWSCLI(t *testing.T) {
	ctx, live := t.Context(), storeForTheAWSCLI(t)
	list, bringBack := manualsCommands(t, "### Undoing a Delete")
	t.Chdir(t.TempDir())

	assert.Must(t, shell("aws s3api put-bucket-versioning --bucket ledger --versioning-configuration Status=Enabled"))
	fillForARestore(t, live)

	wallets := live.Kind("wallets")
	record, rows := assert.Value(wallets.Read(ctx, "ann")), assert.Value(wallets.Rows(ctx, "ann"))
	assert.Must(t, wallets.Delete(ctx, "ann", record.Fence))

	// The second version that is listed has the record.
	const choose = "VERSION=$(sed -n 2p listed | cut -f 1)\n"
	assert.Must(t, shell("{\n"+list+"} >listed\n"+choose+bringBack))
	assert.Must(t, shell("ferryctl clean s3://ledger/goferry"))

	wallets = assert.Value(stores.Open(ctx, "s3://ledger/goferry", false)).Kind("wallets")
	assert.DeepEqual(t, assert.Value(wallets.Read(ctx, "ann")), record)
	assert.DeepEqual(t, assert.Value(wallets.Rows(ctx, "ann")), rows)
	assert.Equal(t, assert.Value(wallets.Lag(ctx)).Pending, int64(len(restoredKeys)))
}

// manualsCommands returns the first two blocks of commands after a heading.
func manualsCommands(t *testing.T, heading string) (first, second string) {
	page := assert.Value(os.ReadFile("../../../../docs/s3.md"))
	_, section, _ := strings.Cut(string(page), "\n"+heading+"\n")

	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, 2)
	if len(blocks) < 2 {
		t.Fatalf("docs/s3.md lacks the commands of %q", heading)
	}
	return blocks[0][1], blocks[1][1]
}

func shell(commands string) error {
	output, err := exec.Command("sh", "-ec", commands).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", commands, err, output)
	}
	return nil
}

// fillForARestore makes each key pending, and gives it a part.
func fillForARestore(t *testing.T, store *stores.Store) {
	for _, kind := range restoredKinds {
		engine := store.Kind(kind)

		for _, key := range restoredKeys {
			assert.Value(engine.Commit(t.Context(), key, 0, durable.StoredRecord{Body: []byte(kind + key), Behind: true}))
			assert.Must(t, engine.Put(t.Context(), key, []durable.StoredRow{{ID: "first", Body: bytes.Repeat([]byte("x"), 64<<10)}}))
			assert.Must(t, engine.Put(t.Context(), key, []durable.StoredRow{{ID: "second", Body: []byte(key + ".")}}))
		}
	}
}

func assertSameKind(t *testing.T, restored, live durable.Copier) {
	ctx := t.Context()
	assert.Equal(t, assert.Value(restored.Lag(ctx)).Pending, int64(len(restoredKeys)))

	for _, key := range restoredKeys {
		record := assert.Value(restored.Read(ctx, key))
		assert.DeepEqual(t, record, assert.Value(live.Read(ctx, key)))
		assert.DeepEqual(t, assert.Value(restored.Rows(ctx, key)), assert.Value(live.Rows(ctx, key)))

		assert.EqualSlices(t, assert.Value(restored.Present(ctx, key, []string{"first", "new"})), []string{"first"})
		assert.NoError(t, assert.Err(restored.Commit(ctx, key, record.Fence, durable.StoredRecord{Body: []byte("new")})))
	}
}
