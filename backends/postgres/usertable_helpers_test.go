package postgres_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// movement is both an input and a row. Its step only numbers it.
type movement struct {
	ID        string
	Number    int
	At        time.Time
	Warehouse int64
	Note      string
}

func movementOf(id string) movement {
	return movement{ID: id, At: time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC), Warehouse: 1}
}

func movementsWith(config outbox.Config) outbox.Pipeline[int, movement, movement] {
	number := func(count int, m movement) (int, movement, error) {
		m.Number = count + 1
		return m.Number, m, nil
	}
	return outbox.New(func(m movement) string { return m.ID }, number, config)
}

const (
	movementColumns = `
		CREATE TABLE SCHEMA.warehouse (id int PRIMARY KEY);
		INSERT INTO SCHEMA.warehouse VALUES (1), (2);
		CREATE TABLE SCHEMA.movement (
			sku text, id varchar(40), number int NOT NULL, at timestamptz NOT NULL,
			warehouse int NOT NULL REFERENCES SCHEMA.warehouse, note varchar(10),`

	plainMovements  = movementColumns + `PRIMARY KEY (sku, id));`
	movementsByTime = movementColumns + `PRIMARY KEY (sku, id, at)) PARTITION BY RANGE (at);
		CREATE TABLE SCHEMA.early PARTITION OF SCHEMA.movement FOR VALUES FROM (MINVALUE) TO ('2020-01-01');
		CREATE TABLE SCHEMA.late PARTITION OF SCHEMA.movement FOR VALUES FROM ('2020-01-01') TO (MAXVALUE);`
)

// stockTable is one process with the table movement, under the kind "stock".
type stockTable struct {
	t      *testing.T
	config postgres.Config
	db     *postgres.DB
	engine durable.Engine
	store  *outbox.Store[movement]
	limits outbox.Config
}

// newStockTable runs ddl in a new schema, for which SCHEMA stands.
func newStockTable(t *testing.T, ddl string, set func(*pgxpool.Config)) stockTable {
	t.Helper()
	s := stockTable{t: t, config: newSchema(t)}
	s.db = open(t, admin, s.config)
	s.run(ddl)
	return s.anotherProcess(set)
}

// anotherProcess opens the table with a new pool of four connections.
func (s stockTable) anotherProcess(set func(*pgxpool.Config)) stockTable {
	s.t.Helper()
	s.db = open(s.t, newPool(s.t, server.ConnString("postgres")+" pool_max_conns=4", set), s.config)

	var err error
	s.engine, err = openMovements(s.t.Context(), s.db)
	assert.Must(s.t, err)
	s.store = outbox.OnEngine[movement](s.engine)
	return s
}

// on returns s as a process whose batches take path.
func (s stockTable) on(path commitPath) stockTable {
	s.store, s.limits = pathStores[movement]{s.engine, s.store}.on(path), path.config
	return s
}

func (s stockTable) withoutRetries() stockTable {
	s.limits = withoutRetries(s.limits)
	return s
}

func (s stockTable) call(ctx context.Context, key string, batch []movement) ([]outbox.Outcome[movement], error) {
	return movementsWith(s.limits).Provide(s.store).Call(ctx, key, batch)
}

func openMovements(ctx context.Context, db *postgres.DB) (durable.Engine, error) {
	return postgres.OpenTable[movement](ctx, db, "stock", postgres.Table{Name: db.In("SCHEMA.movement"), Key: "sku", ID: "id"})
}

func (s stockTable) run(sql string) {
	s.t.Helper()
	run(s.t, admin, s.db.In(sql))
}

// value returns the text of a query's only value.
func (s stockTable) value(query string) (text string) {
	s.t.Helper()
	assert.Must(s.t, admin.QueryRow(s.t.Context(), s.db.In("SELECT coalesce(("+query+")::text, 'NULL')")).Scan(&text))
	return text
}

// rows returns the ID and the number of each row.
func (s stockTable) rows() string {
	s.t.Helper()
	return s.value("SELECT string_agg(id || ':' || number, ' ' ORDER BY sku, number) FROM SCHEMA.movement")
}

func (s stockTable) submit(key string, m movement) (outbox.Outcome[movement], error) {
	outcomes, err := s.call(s.t.Context(), key, []movement{m})
	if err != nil {
		return outbox.Outcome[movement]{}, err
	}
	return outcomes[0], nil
}

// book submits a good movement, which must get its row.
func (s stockTable) book(key, id string) outbox.Result[movement] {
	s.t.Helper()
	outcome, err := s.submit(key, movementOf(id))
	assert.Must(s.t, err)
	assert.Must(s.t, outcome.Err)
	return outcome.Result
}
