// Package stores opens databases by their addresses.
package stores

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/backends/sqlite"
)

// ReceiptsKind is the kind in which copy keeps its receipts. They describe only the store that has them.
const ReceiptsKind = "goferry.copy"

// Store is an open database.
type Store struct {
	Name string // For people: it has no password.
	// Location is the same for two addresses of one store, as far as the addresses reveal that.
	Location string
	Kinds    func(context.Context) ([]string, error) // It omits ReceiptsKind.
	Kind     func(name string) durable.Copier
	Close    func() error
	// Clean is that of package s3. It is nil for other stores.
	Clean func(context.Context) (removed int, err error)
	// Backup saves the store to the folder or the prefix that target names, and calls saved concurrently for each object.
	// It is nil for the stores that [CheckBucket] refuses.
	Backup func(ctx context.Context, target string, saved func(name string, size int)) error
	// Damage is why a program could not open the store, or nil. Such a store is open only for reading.
	Damage error
	// Pause lets other processes write. A command that changes many keys for a running service calls it after each
	// change, from one goroutine. It blocks only on SQLite, which does not grant its lock in order.
	Pause func(context.Context)

	secrets secrets
}

// Open opens what address names. Only if create is set does it make a store or change its tables.
// Neither its error nor the name of the store repeats an address that came from the environment.
func Open(ctx context.Context, address string, create bool) (_ *Store, err error) {
	variable, fromEnvironment := strings.CutPrefix(address, "env:")

	address, hidden, err := resolve(address)
	if err != nil {
		return nil, err
	}

	scheme := schemeOf(address)
	if strings.HasPrefix(scheme, "postgres") {
		hidden = append(hidden, postgresVariables()...)
	}

	store, err := open(ctx, scheme, address, create)
	if err != nil && fromEnvironment {
		return nil, fmt.Errorf("env:%s: %w", variable, hidden.hide(err))
	} else if err != nil {
		return nil, hidden.hide(err)
	}

	store.Kinds = withoutReceipts(store.Kinds)
	store.Pause = pauseFor(scheme)
	store.secrets = hidden
	store.Damage = hidden.hide(store.Damage)
	if fromEnvironment {
		store.Name = "env:" + variable
	}

	return store, nil
}

func withoutReceipts(list func(context.Context) ([]string, error)) func(context.Context) ([]string, error) {
	return func(ctx context.Context) ([]string, error) {
		kinds, err := list(ctx)
		return slices.DeleteFunc(kinds, func(kind string) bool { return kind == ReceiptsKind }), err
	}
}

func open(ctx context.Context, scheme, address string, create bool) (*Store, error) {
	switch scheme {
	case "sqlite":
		return openFile(ctx, strings.TrimPrefix(address, "sqlite:"), create)
	case "postgres", "postgresql":
		return openPostgres(ctx, address, create)
	case "mongodb", "mongodb+srv":
		return openMongoDB(ctx, address, create)
	case "etcd", "etcds":
		return openEtcd(ctx, address, create)
	case "s3":
		return openS3(ctx, address, create)
	}

	return nil, fmt.Errorf("no store begins with %s://: there are postgres://, mongodb://, etcd://, etcds:// and s3://", scheme)
}

func openFile(ctx context.Context, path string, create bool) (*Store, error) {
	if err := checkPath(path); err != nil {
		return nil, err
	}
	db, err := sqlite.Open(ctx, path, sqlite.Config{Existing: !create})
	if errors.Is(err, sqlite.ErrForeignFile) { // Only its application may add the tables to such a file.
		db, err = sqlite.Open(ctx, path, sqlite.Config{Existing: true, Shared: true})
	}
	if err != nil {
		return nil, err
	}
	location, err := filepath.Abs(path)
	if err == nil {
		location, err = filepath.EvalSymlinks(location)
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}

	kind := func(name string) durable.Copier { return db.Kind(name).(durable.Copier) }
	return &Store{Name: path, Location: location, Kinds: db.Kinds, Kind: kind, Close: db.Close}, nil
}

// public returns the parts of an address that hold no secrets.
func public(u *url.URL) string {
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String()
}

func openEtcd(ctx context.Context, address string, create bool) (*Store, error) {
	u, err := url.Parse(address)
	if err != nil {
		// The error would tell a part of the password, if that is what is wrong.
		return nil, errors.New("the address of the etcd store is not a URL: escape characters such as / # @ % in a password")
	}
	client, config, err := etcdConfig(u)
	if err != nil {
		return nil, err
	}
	config.Existing = !create
	db, err := etcd.Open(ctx, client, config)
	if err != nil {
		return nil, err
	}

	kind := func(name string) durable.Copier { return db.Kind(name).(durable.Copier) }
	return &Store{Name: public(u), Location: public(u), Kinds: db.Kinds, Kind: kind, Close: db.Close}, nil
}

// etcdConfig takes the files for TLS from the parameters cacert, cert and key, as etcdctl has them.
func etcdConfig(u *url.URL) (client clientv3.Config, config etcd.Config, err error) {
	files := u.Query()
	for name := range files {
		if u.Scheme != "etcds" || !slices.Contains([]string{"cacert", "cert", "key"}, name) {
			// The name may be a part of a password that was not escaped.
			return client, config, errors.New("the etcd address has a parameter without effect: there are only cacert, cert and key, and they need etcds://")
		}
	}

	client.Endpoints = strings.Split(u.Host, ",")
	client.Username = u.User.Username()
	client.Password, _ = u.User.Password()
	if prefix := strings.Trim(u.Path, "/"); prefix != "" {
		config.Prefix = prefix + "/"
	}
	if u.Scheme == "etcds" {
		info := transport.TLSInfo{TrustedCAFile: files.Get("cacert"), CertFile: files.Get("cert"), KeyFile: files.Get("key")}
		client.TLS, err = info.ClientConfig()
	}
	return client, config, err
}
