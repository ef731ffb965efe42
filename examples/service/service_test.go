package main

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goferry/goferry/examples/service/internal/clients"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/instances"
	"github.com/goferry/goferry/internal/testenv/mishap"
)

func TestMain(m *testing.M) { instances.Main(m, main) }

const (
	patience = instances.Patience
	number   = 200 // Of clients.
	kills    = 20
)

// Two instances serve one database while they are killed, and the database too. Nothing that a
// client was told is lost or doubled.
func TestService(t *testing.T) {
	t.Parallel()
	t.Run("sqlite", func(t *testing.T) {
		t.Parallel()
		underLoad(t, "sqlite:"+filepath.Join(t.TempDir(), "accounts.db"), killed(func() error { return nil }))
	})
	t.Run("postgres", func(t *testing.T) {
		t.Parallel()
		server := instances.Postgres(t)
		underLoad(t, server.ConnString("postgres"), killed(func() error {
			server.Kill()
			return server.Run()
		}))
	})
}

// killed kills the instances in turns, and in between it restarts the database.
func killed(restart func() error) func(*testing.T, *load) {
	return func(t *testing.T, l *load) {
		for n := range kills {
			l.goesOn(t)
			if n == kills/2 {
				assert.Must(t, restart())
			}
			l.pair.Restart(t, n)
		}
	}
}

// While the disk is full clients can read, and are told to post again later.
func TestServiceOnAFullDisk(t *testing.T) {
	t.Parallel()
	t.Run("sqlite", func(t *testing.T) {
		t.Parallel()
		disk := mount(t)
		underLoad(t, "sqlite:"+filepath.Join(disk.Dir, "accounts.db"), filled(disk))
	})
	t.Run("postgres", func(t *testing.T) {
		t.Parallel()
		disk, server := mount(t), instances.Postgres(t)
		db, err := sql.Open("pgx", server.ConnString("postgres"))
		assert.Must(t, err)
		defer db.Close()
		dir := filepath.Join(disk.Dir, "tables") // Only they: without room for its log the server would stop.
		for _, statement := range []string{
			"COPY (SELECT) TO PROGRAM 'mkdir -m 700 " + dir + "'", // So that it belongs to the user of the server.
			"CREATE TABLESPACE small LOCATION '" + dir + "'",
			"CREATE DATABASE accounts TABLESPACE small",
		} {
			assert.Must(t, assert.Err(db.ExecContext(t.Context(), statement)))
		}
		underLoad(t, server.ConnString("accounts"), filled(disk))
	})
}

// An instance whose disk fails ends, because it could write no more, and is started again.
func TestServiceOnABadDisk(t *testing.T) {
	t.Parallel()
	underLoad(t, "sqlite:"+filepath.Join(t.TempDir(), "accounts.db"), func(t *testing.T, l *load) {
		l.goesOn(t)
		i := &l.pair.Instances[0]
		_, err := i.HarmSyncs(mishap.Fail, filepath.Join(t.TempDir(), "syncs"))
		if errors.Is(err, mishap.ErrUnable) {
			t.Skip(err)
		}
		assert.Must(t, err)
		if err := i.Await(2, patience); err == nil || !strings.Contains(err.Error(), "exit status 1") {
			t.Errorf("got %v, want that the instance has ended with 1", err)
		}
		l.pair.Restart(t, 0)
	})
}

// mount returns a new disk on which every user may write.
func mount(t *testing.T) *mishap.Disk {
	t.Helper()
	dir := t.TempDir()
	disk, err := mishap.DiskFor(t, dir)
	if err != nil {
		t.Skip(err)
	}
	assert.Must(t, errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(disk.Dir, 0o777)))
	return disk
}

// filled fills the disk twice, and each time makes room again.
func filled(disk *mishap.Disk) func(*testing.T, *load) {
	return func(t *testing.T, l *load) {
		for n := range 2 {
			l.goesOn(t)
			assert.Must(t, disk.Fill())
			account := l.URL() + "/accounts/full/entries"
			instances.Await(t, "posting that is refused", func() bool {
				req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, account, strings.NewReader(`{"cents": 1}`))
				assert.Must(t, err)
				req.Header.Set("Idempotency-Key", rand.Text())
				res, err := http.DefaultClient.Do(req)
				assert.Must(t, err)
				res.Body.Close()
				if res.StatusCode > 202 && (res.StatusCode != 503 || res.Header.Get("Retry-After") == "") {
					t.Fatalf("got %s, %v while the disk is full, want 503 with Retry-After", res.Status, res.Header)
				}
				return res.StatusCode == 503
			})
			res, err := http.Get(account)
			assert.Must(t, err)
			res.Body.Close()
			if res.StatusCode != 200 {
				t.Errorf("reading while the disk is full for time %d: got %s", n+1, res.Status)
			}
			assert.Must(t, disk.Free())
		}
	}
}

// load is two instances that serve one database, and many clients.
type load struct {
	*clients.Clients
	pair *instances.Pair
}

// underLoad lets something happen while clients book, and then checks what they were told.
func underLoad(t *testing.T, store string, happens func(*testing.T, *load)) {
	l := &load{Clients: &clients.Clients{Number: number, Accounts: 5, Patience: patience}, pair: instances.StartPair(t, store)}
	l.URL = l.pair.URL
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		l.Run(ctx)
	}()
	happens(t, l)
	l.goesOn(t)
	stop()
	<-ended
	l.Report(t.Output())
	checking, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	assert.NoError(t, l.Check(checking))
}

// goesOn returns when another hundred postings are acknowledged.
func (l *load) goesOn(t *testing.T) {
	t.Helper()
	want := l.Booked() + number/2
	instances.Await(t, "hundred postings acknowledged", func() bool { return l.Booked() >= want })
}

// Every metric that an alert is about is there after the first batch, with which the histograms appear.
func TestAlerts(t *testing.T) {
	t.Parallel()
	instances.CheckAlerts(t, "alerts.yml", func(url string) {
		posting, err := http.NewRequest("POST", url+"/accounts/alice/entries", strings.NewReader(`{"cents": 1}`))
		assert.Must(t, err)
		posting.Header.Set("Idempotency-Key", "1")

		response, err := http.DefaultClient.Do(posting)
		assert.Must(t, err)
		assert.Must(t, response.Body.Close())
	})
}
