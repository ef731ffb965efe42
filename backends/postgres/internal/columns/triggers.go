package columns

import "strings"

// Any trigger for INSERT can make a new row disappear, whether it runs before or after it, per row or per statement, or is
// deferred. The rows of a table with one are therefore looked up before the commit. A table without one only checks that it
// still has none, so that a new trigger leads to a new layout.

// insertTriggersOf is a query that ends before the OID of a table. The internal triggers are those of constraints.
const insertTriggersOf = `SELECT FROM pg_trigger WHERE tgtype & 4 = 4 AND tgenabled <> 'D' AND NOT tgisinternal AND tgrelid = `

// HasTriggers reports whether the table or one of its partitions has a trigger for INSERT.
func (l *Layout) HasTriggers() bool { return l.hasTriggers }

// hasNoNewTrigger returns a condition for an insert, which is false if a plain table has got its first trigger. The
// statement takes its snapshot after its lock on the table, which CREATE TRIGGER has to wait for.
func (l *Layout) hasNoNewTrigger() string {
	if l.hasTriggers || l.isPartitioned {
		return "true"
	}
	return "NOT EXISTS (" + insertTriggersOf + l.regclass() + ")"
}

// CheckPartitions returns a query that fails like unchanged if a partitioned table has got its first trigger, or "" if
// none is needed. It must follow the insert, which locks a partition only when a row gets there, and so after its
// snapshot. It locks no table itself.
func (l *Layout) CheckPartitions() string {
	if l.hasTriggers || !l.isPartitioned {
		return ""
	}

	return `WITH RECURSIVE tree (member) AS (
	SELECT ` + l.regclass() + `::oid
	UNION ALL
	SELECT inhrelid FROM tree, LATERAL (SELECT inhrelid FROM pg_inherits WHERE inhparent = member OFFSET 0) AS child
)
SELECT ` + unchangedIf("NOT EXISTS (SELECT FROM tree, LATERAL ("+insertTriggersOf+"member OFFSET 0) AS found)", "true")
}

// regclass returns a constant for the table. Unlike its OID, that follows the name to a table that has replaced this one.
func (l *Layout) regclass() string {
	return "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(l.name) + "'::regclass"
}
