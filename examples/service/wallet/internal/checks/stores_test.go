package checks_test

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/instances"
)

const mongoDatabase = "wallets"

// onEveryStore runs test with the -store of an empty database of each type.
func onEveryStore(t *testing.T, test func(t *testing.T, store string)) {
	if testing.Short() {
		t.Skip("starts database servers")
	}
	t.Run("sqlite", func(t *testing.T) { test(t, "sqlite:"+filepath.Join(t.TempDir(), "wallets.db")) })
	t.Run("mongodb", func(t *testing.T) { test(t, startMongoDB(t)) })
	t.Run("postgres", func(t *testing.T) {
		test(t, "postgres:///?"+strings.ReplaceAll(instances.Postgres(t).ConnString("postgres"), " ", "&"))
	})
}

func startMongoDB(t *testing.T) string {
	cluster, err := mongotest.Start(t.Context(), mongotest.Config{})
	assert.Must(t, err)
	t.Cleanup(func() { assert.Must(t, cluster.Close()) })
	// Every kill leaves keys locked for this long.
	lifetime := bson.D{{Key: "setParameter", Value: 1}, {Key: "transactionLifetimeLimitSeconds", Value: 1}}
	assert.Must(t, cluster.Members(0)[0].Client().Database("admin").RunCommand(t.Context(), lifetime).Err())
	return cluster.URI(mongoDatabase)
}

// connect opens the database that the wallet would open with this -store, until the test ends.
func connect(t *testing.T, store string) goferry.DB {
	t.Helper()
	var db interface {
		goferry.DB
		Close() error
	}
	var err error

	switch scheme, path, _ := strings.Cut(store, ":"); scheme {
	case "sqlite":
		db, err = sqlite.Open(t.Context(), path, sqlite.Config{})
	case "postgres":
		db, err = postgres.Open(t.Context(), migratedPostgres(t, store), postgres.Config{})
	default:
		db, err = mongodb.Open(t.Context(), migratedMongoDB(t, store), mongodb.Config{})
	}
	assert.Must(t, err)
	t.Cleanup(func() { assert.Must(t, db.Close()) })
	return db
}

func migratedPostgres(t *testing.T, url string) *pgxpool.Pool {
	pool, err := pgxpool.New(t.Context(), url)
	assert.Must(t, err)
	t.Cleanup(pool.Close)

	assert.Must(t, postgres.Migrate(t.Context(), pool, postgres.Config{}))
	return pool
}

func migratedMongoDB(t *testing.T, url string) *mongo.Database {
	client, err := mongo.Connect(options.Client().ApplyURI(url))
	assert.Must(t, err)
	t.Cleanup(func() { assert.Must(t, client.Disconnect(context.Background())) })

	database := client.Database(mongoDatabase)
	assert.Must(t, mongodb.Migrate(t.Context(), database, mongodb.Config{}))
	return database
}
