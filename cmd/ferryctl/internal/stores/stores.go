// Package stores opens databases by their addresses.
package stores

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/backends/sqlite"
)

// Store is an open database.
type Store struct {
	Name string // For people: it has no password.
	// Location is the same for two addresses of one store, as far as the addresses reveal that.
	Location string
	Kinds    func(context.Context) ([]string, error)
	Kind     func(name string) durable.Copier
	Close    func() error
}

// Open opens what address names. Only if create is set does it make a store or change its tables.
func Open(ctx context.Context, address string, create bool) (*Store, error) {
	if name, ok := strings.CutPrefix(address, "env:"); ok {
		if address, ok = os.LookupEnv(name); !ok {
			return nil, fmt.Errorf("the environment variable %s is not set", name)
		}
	}
	scheme, _, isURL := strings.Cut(address, "://")
	if !isURL {
		return openFile(ctx, strings.TrimPrefix(address, "sqlite:"), create)
	}
	if scheme == "mongodb" || scheme == "mongodb+srv" {
		return openMongoDB(ctx, address, create)
	}
	u, err := url.Parse(address)
	if err != nil {
		// The error would tell a part of the password, if that is what is wrong.
		return nil, fmt.Errorf("the address of the %s store is not a URL: escape characters such as / # @ %% in a password", scheme)
	}
	switch scheme {
	case "postgres", "postgresql":
		return openPostgres(ctx, u, create)
	case "etcd", "etcds":
		return openEtcd(ctx, u, create)
	}
	return nil, fmt.Errorf("no store begins with %s://: there are postgres://, mongodb://, etcd:// and etcds://", scheme)
}

func openFile(ctx context.Context, path string, create bool) (*Store, error) {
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
	return &Store{path, location, db.Kinds, func(name string) durable.Copier { return db.Kind(name).(durable.Copier) }, db.Close}, nil
}

func openPostgres(ctx context.Context, u *url.URL, create bool) (*Store, error) {
	query := u.Query()
	config := postgres.Config{Schema: query.Get("schema")}
	if !create {
		config.Durability = postgres.Relaxed // What is there can be looked at, whatever the server may lose.
	}
	query.Del("schema")
	u.RawQuery = query.Encode()
	pool, err := pgxpool.New(ctx, u.String())
	if parse, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		parse.ConnString = public(u)
	}
	if err != nil {
		return nil, err
	}
	db, err := postgres.Open(ctx, pool, config)
	if create && errors.Is(err, postgres.ErrSchema) {
		if err = postgres.Migrate(ctx, pool, config); err == nil {
			db, err = postgres.Open(ctx, pool, config)
		}
	}
	if !create && errors.Is(err, postgres.ErrSchema) {
		err = fmt.Errorf("%w (this command never migrates: check ?schema=, and use the ferryctl of the service's release)", err)
	}
	if err != nil {
		pool.Close()
		return nil, err
	}
	server := pool.Config().ConnConfig
	location := fmt.Sprintf("%s:%d/%s/%s", server.Host, server.Port, server.Database, cmp.Or(config.Schema, "goferry"))
	return &Store{public(u), location, db.Kinds, func(name string) durable.Copier { return db.Kind(name).(durable.Copier) }, func() error {
		defer pool.Close()
		return db.Close()
	}}, nil
}

// public returns the parts of an address that hold no secrets.
func public(u *url.URL) string {
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String()
}

func openEtcd(ctx context.Context, u *url.URL, create bool) (*Store, error) {
	client, config, err := etcdConfig(u)
	if err != nil {
		return nil, err
	}
	config.Existing = !create
	db, err := etcd.Open(ctx, client, config)
	if err != nil {
		return nil, err
	}
	return &Store{public(u), public(u), db.Kinds, func(name string) durable.Copier { return db.Kind(name).(durable.Copier) }, db.Close}, nil
}

// etcdConfig takes the files for TLS from the parameters cacert, cert and key, as etcdctl has them.
func etcdConfig(u *url.URL) (client clientv3.Config, config etcd.Config, err error) {
	client.Endpoints = strings.Split(u.Host, ",")
	client.Username = u.User.Username()
	client.Password, _ = u.User.Password()
	if prefix := strings.Trim(u.Path, "/"); prefix != "" {
		config.Prefix = prefix + "/"
	}
	if u.Scheme == "etcds" {
		files := u.Query()
		info := transport.TLSInfo{TrustedCAFile: files.Get("cacert"), CertFile: files.Get("cert"), KeyFile: files.Get("key")}
		client.TLS, err = info.ClientConfig()
	}
	return client, config, err
}
