package postgres

import (
	"fmt"
	"strings"
)

// pinPlans, savePlanner and restorePlanner are select lists that change settings until the end of
// the transaction. Every statement of the store runs under pinPlans, so it is planned once and uses
// its index whatever the statistics say. Views run with the session's own settings.
var (
	pinPlans       = eachPlannerSetting(`set_config('%[1]s', '%[2]s', true)`)
	savePlanner    = eachPlannerSetting(`set_config('goferry.%[1]s', current_setting('%[1]s'), true)`)
	restorePlanner = eachPlannerSetting(`set_config('%[1]s', current_setting('goferry.%[1]s'), true)`)

	pin   = statement{sql: "SELECT " + pinPlans}
	unpin = statement{sql: "SELECT " + restorePlanner}
)

func eachPlannerSetting(format string) string {
	var calls []string
	for _, setting := range [][2]string{
		{"plan_cache_mode", "force_generic_plan"},
		{"enable_seqscan", "off"},
		{"enable_bitmapscan", "off"},
		{"enable_sort", "off"}, // An ORDER BY then selects the index.
		{"jit", "off"},         // The penalty for an unavoidable sort would trigger it.
	} {
		calls = append(calls, fmt.Sprintf(format, setting[0], setting[1]))
	}
	return strings.Join(calls, ", ")
}
