package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgxpool"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
)

// What an outbox with the default Config stores for a key with one input. This file writes it in each store's own format,
// because a million commits would take too long.
const (
	shortKeyID     = "00000000-0000-0000-0000-000000000001"
	shortKeyRow    = `{"Number":1,"Cents":1234,"At":"2026-01-02T03:04:05Z"}`
	shortKeyRecord = `{"outbox":[{"id":"` + shortKeyID + `","row":` + shortKeyRow + `}],"version":1,"state":1234}`
)

func addShortKeysToSQLite(ctx context.Context, path string, n int) error {
	file, err := sql.Open("sqlite", path)
	if err != nil {
		return err
	}

	_, err = file.ExecContext(ctx, fmt.Sprintf(`
		WITH RECURSIVE ns (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM ns LIMIT %d)
		INSERT INTO record (kind, key, fence, behind, since, body) SELECT 'bench', format('%%08d', n), 1 << 47, 0, 0, x'%x' FROM ns;
		INSERT INTO row (kind, key, id, body) SELECT kind, key, '%s', x'%x' FROM record;
		PRAGMA wal_checkpoint(TRUNCATE)`, n, shortKeyRecord, shortKeyID, shortKeyRow))
	return errors.Join(err, file.Close())
}

func addShortKeysToPostgres(ctx context.Context, pool *pgxpool.Pool, schema string, n int) error {
	_, err := pool.Exec(ctx, fmt.Sprintf(`
		INSERT INTO %[1]s.record (kind, key, fence, behind, body)
		SELECT 'bench', lpad(n::text, 8, '0'), n, false, '%[3]s' FROM generate_series(1, %[2]d) AS n;
		INSERT INTO %[1]s.view_row (kind, key, id, seq, body) SELECT kind, key, '%[4]s', fence, '%[5]s' FROM %[1]s.record`,
		schema, n, shortKeyRecord, shortKeyID, shortKeyRow))
	if err != nil {
		return err
	}

	// Autovacuum would otherwise do this during the measurement.
	_, err = pool.Exec(ctx, fmt.Sprintf("VACUUM ANALYZE %[1]s.record, %[1]s.view_row", schema))
	return err
}

func addShortKeysToMongoDB(ctx context.Context, data *mongo.Database, n int) error {
	const keysPerInsert = 10_000

	for first := 0; first < n; first += keysPerInsert {
		var docs []bson.M
		for i := first; i < min(first+keysPerInsert, n); i++ {
			k := fmt.Sprintf("bench/%08d", i)
			docs = append(docs,
				bson.M{"_id": k + "/record", "k": k, "tags": bson.A{"bench/records"}, "fence": int64(1), "body": []byte(shortKeyRecord)},
				bson.M{"_id": k + "/record/rows", "k": k, "seq": int64(1)},
				bson.M{"_id": k + "/record/rows/" + shortKeyID, "k": k, "seq": int64(1), "body": []byte(shortKeyRow)})
		}

		if _, err := data.Collection("goferry").InsertMany(ctx, docs); err != nil {
			return err
		}
	}
	return nil
}
