package durable_test

import (
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/bundled"
)

// The engines are compiled against package bundled. If a copy differed, the stores would miss their methods in silence.
var (
	_ durable.RowReader = bundled.RowReader(nil)
	_ durable.IDChecker = bundled.IDChecker(nil)
)
