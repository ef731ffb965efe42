package stores

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/connstring"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/mongodb"
)

// openMongoDB uses the driver's parser, because net/url rejects some lists of hosts. The driver
// ignores the parameter collection.
func openMongoDB(ctx context.Context, address string, create bool) (*Store, error) {
	parsed, err := connstring.ParseAndValidate(address)
	if err != nil {
		return nil, invalidMongoDB(address, err)
	}
	if parsed.Database == "" {
		return nil, errors.New("the MongoDB address names no database: use mongodb://HOST/DATABASE")
	}
	client, err := mongo.Connect(options.Client().SetServerSelectionTimeout(10 * time.Second).ApplyURI(address))
	if err != nil {
		return nil, err
	}
	config := mongodb.Config{Collection: cmp.Or(url.Values(parsed.UnknownOptions).Get("collection"), "goferry")}
	db, err := openCollection(ctx, client.Database(parsed.Database), config, create)
	if err != nil {
		return nil, errors.Join(err, disconnect(client))
	}
	name := "mongodb://" + strings.Join(slices.Sorted(slices.Values(parsed.Hosts)), ",") + "/" + parsed.Database
	return &Store{
		Name: name, Location: name + "/" + config.Collection, Kinds: db.Kinds,
		Kind:  func(name string) durable.Copier { return db.Kind(name).(durable.Copier) },
		Close: func() error { return errors.Join(db.Close(), disconnect(client)) },
	}, nil
}

// invalidMongoDB withholds the parser's error if it could quote a secret.
func invalidMongoDB(address string, err error) error {
	if strings.ContainsAny(address, "@?") {
		return errors.New("the MongoDB address is invalid: check its hosts and options, and escape characters such as / : @ % in a password")
	}
	return fmt.Errorf("the MongoDB address is invalid: %w", err)
}

func openCollection(ctx context.Context, database *mongo.Database, config mongodb.Config, create bool) (*mongodb.DB, error) {
	db, err := mongodb.Open(ctx, database, config)
	switch {
	case !errors.Is(err, mongodb.ErrSchema):
		return db, err
	case !create:
		return nil, fmt.Errorf("%w (this command never migrates: check the database and ?collection=)", err)
	}
	if err := mongodb.Migrate(ctx, database, config); err != nil {
		return nil, err
	}
	return mongodb.Open(ctx, database, config)
}

func disconnect(client *mongo.Client) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return client.Disconnect(ctx)
}
