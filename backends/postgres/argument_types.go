package postgres

import (
	"errors"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goferry/goferry/backends"
)

// knowsTypes reports whether pgx asks the server for the types of a statement's parameters, caches them, and encodes
// the arguments for these types. Otherwise pgx encodes each argument according to its Go type.
func (d *DB) knowsTypes() bool {
	return d.queryMode != pgx.QueryExecModeExec && d.queryMode != pgx.QueryExecModeSimpleProtocol
}

// isBatchEncoding reports whether pgx could not encode an argument in a batch.
func isBatchEncoding(err error) bool {
	_, beforeSending := errors.AsType[pgx.ErrPreprocessingBatch](err)
	_, fromServer := errors.AsType[*pgconn.PgError](err)
	return beforeSending && !fromServer
}

// mayBeStaleTypes reports whether a batch was rejected in a way that an outdated cached parameter type could explain.
func mayBeStaleTypes(err error) bool {
	if !errors.Is(err, backends.ErrRefused) {
		return false
	}

	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	badValue := ok && hasSQLClass(pgErr, "22") && !isRaised(pgErr)
	return isBatchEncoding(err) || badValue
}

var (
	errBytesAsText = errors.New("pgx's query modes exec and simple_protocol send a []byte as bytea: pass JSON and other text as a string")
	// quotedBytea matches a message that ends by quoting the hex form of a []byte.
	quotedBytea = regexp.MustCompile(`\\x[0-9a-f]*\W*$`)
)

// isBytesAsText reports whether the server could not parse the hex form of a []byte (\x...) as another type. That error
// has the SQLSTATE of one bad value, although every row would fail. The JSON parser's error quotes the input only up to
// the backslash, so it needs a check of its own.
func isBytesAsText(err error) bool {
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || !hasSQLClass(pgErr, "22") {
		return false
	}
	return quotedBytea.MatchString(pgErr.Message) || strings.Contains(pgErr.Where, `1: \...`)
}
