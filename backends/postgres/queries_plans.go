package postgres

import (
	"fmt"
	"strings"
)

// These select lists and statements change the planner's settings until the end of the transaction.
var (
	// pinPlans makes the server plan a statement once and use its index, whatever the statistics say. Every statement
	// of the store runs under it.
	pinPlans = eachPlannerSetting(`set_config('%[1]s', '%[2]s', true)`)
	// savePlanner copies the session's own values to custom settings, and restorePlanner copies them back.
	savePlanner    = eachPlannerSetting(`set_config('goferry.%[1]s', current_setting('%[1]s'), true)`)
	restorePlanner = eachPlannerSetting(`set_config('%[1]s', current_setting('goferry.%[1]s'), true)`)

	// pin precedes the statements of the store. unpin precedes a view, which runs with the session's own settings.
	pin   = statement{sql: "SELECT " + pinPlans}
	unpin = statement{sql: "SELECT " + restorePlanner}
)

// applying returns a statement that evaluates a select list of settings. It returns no row, which saves both sides some work.
func applying(settings string) statement {
	return statement{sql: "SELECT WHERE num_nulls(" + settings + ") > 0"}
}

// eachPlannerSetting returns a select list with one item per setting. format gets its name and its pinned value.
func eachPlannerSetting(format string) string {
	settings := []struct{ name, pinned string }{
		{"plan_cache_mode", "force_generic_plan"},
		{"enable_seqscan", "off"},
		{"enable_bitmapscan", "off"},
		{"enable_sort", "off"}, // An ORDER BY then selects the index.
		{"jit", "off"},         // The cost that enable_sort=off adds to an unavoidable sort would trigger JIT.
	}

	var calls []string
	for _, setting := range settings {
		calls = append(calls, fmt.Sprintf(format, setting.name, setting.pinned))
	}
	return strings.Join(calls, ", ")
}

// rowsAt returns an SQL condition that selects rows by their physical addresses, which the query ctids returns. An UPDATE
// or DELETE has no ORDER BY to select its index, so it leaves the search to that query.
//
// A ctid is unique only within a partition, and users may partition the tables. So hasKey must select the same rows by
// their primary key. IS TRUE makes it a mere filter, for which the planner uses neither an index nor a join.
func rowsAt(ctids, hasKey string) string {
	return `ctid = ANY (ARRAY(` + ctids + `)) AND (` + hasKey + `) IS TRUE`
}
