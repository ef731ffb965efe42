package columns

// These queries read only the catalogs, so they work while the table is locked.

// Describe takes the name of a table, and returns the description for [Match]. It returns no row if there is no such table.
const Describe = `
WITH RECURSIVE own AS MATERIALIZED (
	SELECT * FROM pg_class WHERE oid = to_regclass($1::text)
), typed (num, type, typmod, not_null, has_default) AS (
	SELECT attnum, atttypid, atttypmod, attnotnull, atthasdef OR attidentity <> ''
	FROM pg_attribute WHERE attrelid = (SELECT oid FROM own) AND attnum > 0 AND NOT attisdropped
	UNION ALL
	SELECT num, typbasetype, typtypmod, not_null OR typnotnull, has_default OR typdefault IS NOT NULL
	FROM typed, LATERAL (SELECT * FROM pg_type WHERE oid = type AND typtype = 'd' OFFSET 0) AS domain
)
SELECT json_build_object(
	'Name', format('%s.%I', relnamespace::regnamespace, relname),
	'OID', own.oid::bigint,
	'Role', quote_ident(current_user),
	'ServerVersion', current_setting('server_version_num')::int / 10000,
	'IsTable', relkind IN ('r', 'p'),
	'IsLogged', relpersistence = 'p',
	'HasRules', EXISTS (SELECT FROM pg_rewrite WHERE ev_class = own.oid AND ev_type IN ('2', '3')),
	'HasRowSecurity', row_security_active(own.oid),
	'HasBeforeTrigger', EXISTS (SELECT FROM pg_trigger WHERE tgrelid = own.oid AND tgtype & 7 = 7),
	'Columns', (
		SELECT json_agg(json_build_object(
			'Name', attname,
			'DeclaredOID', atttypid::bigint,
			'OID', type::bigint,
			'Type', format('%s.%I', typnamespace::regnamespace, typname),
			'Typmod', typmod,
			'IsArray', typcategory = 'A',
			'NotNull', not_null,
			'HasDefault', has_default,
			'IsComputed', attgenerated <> '',
			'IsAlwaysIdentity', attidentity = 'a',
			'IsDeterministic', coalesce((SELECT collisdeterministic FROM pg_collation WHERE oid = attcollation), true),
			'IsGranted', has_column_privilege(own.oid, num, 'SELECT') AND has_column_privilege(own.oid, num, 'INSERT')
		) ORDER BY num)
		FROM typed JOIN pg_attribute ON attrelid = own.oid AND attnum = num,
		LATERAL (SELECT * FROM pg_type WHERE oid = type AND typtype <> 'd' OFFSET 0) AS base
	),
	'UniqueIndexes', (
		SELECT json_agg((
			SELECT json_agg(json_build_object('Options', indoption[i], 'Name', (
				SELECT attname FROM pg_attribute WHERE attrelid = indrelid AND attnum = indkey[i] AND attcollation = indcollation[i]
					AND (SELECT opcdefault FROM pg_opclass WHERE oid = indclass[i])
			)) ORDER BY i)
			FROM generate_series(0, indnkeyatts - 1) AS i
		) ORDER BY indnkeyatts, indexrelid)
		FROM pg_index WHERE indrelid = own.oid AND indisunique AND indisvalid AND indimmediate AND indpred IS NULL
	)
)::text FROM own`

// OfConstraint takes the schema, the table and the constraint that an error names, and returns an array with the names of the
// columns that the constraint covers. It may be a unique index, whose expressions and condition count too.
const OfConstraint = `
SELECT ARRAY(
	SELECT attname::text FROM pg_attribute WHERE attrelid = own.oid AND attnum > 0 AND (
		EXISTS (
			SELECT FROM pg_constraint WHERE conrelid = own.oid AND conname = $3::text::name AND conkey && ARRAY[attnum, 0::smallint]
		) OR EXISTS (
			SELECT FROM pg_depend WHERE refclassid = 'pg_class'::regclass AND refobjid = own.oid AND refobjsubid = attnum
				AND classid = 'pg_class'::regclass
				AND objid = (SELECT oid FROM pg_class WHERE relname = $3::text::name AND relnamespace = own.relnamespace)
		)
	)
)
FROM pg_class AS own WHERE relname = $2::text::name AND relnamespace = (SELECT oid FROM pg_namespace WHERE nspname = $1::text::name)`

// table is the result of [Describe].
type table struct {
	Name          string // Quoted, with its schema.
	OID           uint32
	Role          string // Quoted.
	ServerVersion int

	IsTable, IsLogged, HasRules, HasRowSecurity, HasBeforeTrigger bool

	Columns       []*column
	UniqueIndexes [][]indexColumn // Those that are valid, immediate and not partial, the narrowest first.
}

type column struct {
	Name        string
	DeclaredOID uint32

	// These describe the type below any domain. Type has no length, because a cast to varchar(n) would cut a text silently.
	OID     uint32
	Type    string
	Typmod  int
	IsArray bool

	NotNull, HasDefault, IsComputed, IsAlwaysIdentity, IsDeterministic, IsGranted bool

	field []int // The index of its field in a row, or nil.
}

type indexColumn struct {
	Name    string // Empty for an expression, and for another collation or operator class than the column's own.
	Options int    // See pg_index.indoption.
}
