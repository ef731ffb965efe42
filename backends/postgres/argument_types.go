package postgres

import (
	"errors"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goferry/goferry/backends"
)

// knowsTypes reports whether pgx encodes arguments for the types of their parameters, which it asks
// the server for and caches. Otherwise it goes by their Go types.
func (d *DB) knowsTypes() bool {
	return d.queryMode != pgx.QueryExecModeExec && d.queryMode != pgx.QueryExecModeSimpleProtocol
}

// isBatchEncoding reports whether pgx could not encode an argument in a batch.
func isBatchEncoding(err error) bool {
	_, early := errors.AsType[pgx.ErrPreprocessingBatch](err)
	_, fromServer := errors.AsType[*pgconn.PgError](err)
	return early && !fromServer
}

// mayBeStaleTypes reports whether a batch was refused in a way that a cached type could explain.
func mayBeStaleTypes(err error) bool {
	said, ok := errors.AsType[*pgconn.PgError](err)
	return errors.Is(err, backends.ErrRefused) && (isBatchEncoding(err) || ok && hasCode(said, "22") && !isRaised(said))
}

var (
	errBytesAsText = errors.New("pgx's query modes exec and simple_protocol send a []byte as bytea: pass JSON and other text as a string")
	quotedBytea    = regexp.MustCompile(`\\x[0-9a-f]*\W*$`)
)

// isBytesAsText reports whether the server could not parse the hex form of a []byte as another type.
// That has the SQLSTATE of a bad value, but every row would fail. The JSON parser quotes its input
// only up to the backslash.
func isBytesAsText(err error) bool {
	said, ok := errors.AsType[*pgconn.PgError](err)
	return ok && hasCode(said, "22") && (quotedBytea.MatchString(said.Message) || strings.Contains(said.Where, `1: \...`))
}
