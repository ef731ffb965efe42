package postgres

// This file indexes an empty table with a plain CREATE INDEX. Unlike a concurrent build, that does not wait for the
// transactions of other tables. It locks out the writers, so both its wait for the lock and its work are bounded.

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	// plainBuildWait is how long a plain build waits for the table's writers, while later ones queue behind it.
	plainBuildWait = 100 * time.Millisecond
	// plainBuildBytes is the most that a plain build reads. An empty table keeps its size until it is vacuumed.
	plainBuildBytes = 1 << 20
)

// plainBuildBlock is one statement, so that a client that vanishes cannot keep the table locked. It checks the size
// again under the lock, because a writer may have committed many rows during the wait.
const plainBuildBlock = `
BEGIN
	SET LOCAL lock_timeout = %[1]d;
	IF %[2]s THEN RETURN; END IF;
	IF EXISTS (SELECT FROM ONLY %[3]s) THEN RETURN; END IF;

	LOCK TABLE ONLY %[3]s IN SHARE MODE;
	IF %[2]s THEN RETURN; END IF;
	CREATE INDEX %[4]s;
EXCEPTION WHEN lock_not_available THEN
	RETURN;
END`

func (s indexStep) plainBuildSQL() string {
	table := s.qualifiedTable()
	isLarge := fmt.Sprintf("pg_relation_size(%s) > %d", stringConstant(table), plainBuildBytes)

	return "DO " + stringConstant(fmt.Sprintf(plainBuildBlock, plainBuildWait.Milliseconds(), isLarge, table, s.definition()))
}

// indexIfEmpty tries a plain build once, and reports whether step is no longer the next.
func (e engine) indexIfEmpty(ctx context.Context, pool *pgxpool.Pool, step indexStep) (done bool, err error) {
	_, err = pool.Exec(ctx, step.plainBuildSQL())

	// A server that rejects the block may still allow a concurrent build, as for a role that cannot use PL/pgSQL.
	// Otherwise that build reports the cause.
	_, rejected := errors.AsType[*pgconn.PgError](err)
	if err != nil && !rejected {
		return false, err
	}

	next, err := e.nextIndexStep(ctx)
	return err == nil && next != step, err
}

// stringConstant quotes text for DO, which takes no parameters. The form does not depend on standard_conforming_strings.
func stringConstant(text string) string {
	return "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(text) + "'"
}
