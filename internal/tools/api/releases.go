package main

import "strings"

// release is a commit whose API must keep working.
type release struct {
	commit     string
	exceptions exceptions
	// examples runs the release's example_test.go files, except those in the directories of
	// skipExamples, which use an exception.
	examples     bool
	skipExamples []string
}

// releases gets one more commit after each release.
var releases = []release{
	{
		commit:       "38d6b10af63ee01457d8843b51d7c69b198bca14",
		exceptions:   redefined,
		examples:     true,
		skipExamples: []string{"backends/durable", "sim", "sim/lanes"},
	},
	{commit: "b655c3ea56381236e0f6e102f4e5f9ae69707a97"},
	{commit: "c60905908ba96b5a501cd7a68f856ad258dfccff"},
	{commit: "7778749e0f10d5cdcf4e89901bf68cac92e21cc7"},
	{commit: "f17d30d011e0607382bc3a142c5e925e13b9f176"},
	{commit: "c35639574c54524aad270bc1ffc20afe4fa59bbf"},
	{commit: "6e9a90350ca58f2e45e424a377bffa121b52d335"},
	{commit: "9764680bfa8f12a80cf97f432915750f98a7a0a6"},
	{commit: "39af6d8d5ae836b881783fdc1fd6cda252ca585f"},
	{commit: "00096c9a3023400d642562a60367080b12298bdd"},
	{commit: "d5a755d61100d6849095f39220f5f1033c76e523"},
}

// redefined holds the names of 0.1 that 0.2 defines differently, and those built on them. No
// code can satisfy both releases. Do not add to it: deprecate a name instead of changing it.
var redefined = exceptions{
	"backends":         {"RowStore.ProjectRows"},
	"backends/durable": {"Engine.Lag", "Engine.List", "Engine.Refuse", "Engine.RemoveRows", "Engine.Rows"},
	"ferry":            {"HotKey", "Stats.Hottest"},
	"fold":             {"FoldWrite.Run"},
	"projected":        {"Round"},

	// Scenario, Script and the simulator built on them.
	"sim": {
		"Acknowledged", "Broken", "Bytes", "Call", "Cancelled", "Checker", "Chooser", "ChooserFunc", "Contained",
		"Cost", "Coverage", "Deepen", "Delay", "Ends", "EveryFault", "Evidence", "Explore", "FailRead", "Faults",
		"Finished", "Follows", "Fresh", "Grows", "HonestMarker", "Input", "Law", "Layout", "Limits", "LogOnly",
		"Look", "Lose", "Made", "Mistakes", "NewChecker", "NoFault", "Once", "Option", "Order", "Outage", "Outcome",
		"Panic", "Process", "Refuse", "Rejected", "Replay", "Report", "Resume", "Rows", "Run", "Scenario.Broken",
		"Scenario.Layout", "Scenario.Limits", "Scenario.Mistakes", "Scenario.Name", "Scenario.Processes",
		"Scenario.Store", "Script", "Scripted", "Search", "State", "Step", "Submit", "Succeeds", "Trace", "Truth",
		"Unbounded", "Violation", "WholeRecord",
	},
	"sim/gallery": {wholePackage},
	"sim/lanes":   {wholePackage},
}

// reworded turns error messages of 0.1 into those of 0.2, which quotes keys. It is applied to
// the expected output of the examples, never to their code.
var reworded = strings.NewReplacer(
	" acc-1: conflict", ` "acc-1": conflict`,
	" k: refused", ` "k": refused`,
	" k: outcome unknown", ` "k": outcome unknown`,
	"ferry: key alice", `ferry: key "alice"`,
	"ferry: key carol", `ferry: key "carol"`,
	"fold: write tea", `fold: write "tea"`,
	"is stored as something else than itself", "would not be read back as it is",
)
