package durable

// RowReader and IDChecker are this package's copies of two interfaces of package bundled.
type (
	RowReader = rowReader
	IDChecker = idChecker
)
