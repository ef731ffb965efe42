package enginetest

import (
	"testing"

	"github.com/goferry/goferry/backends/durable"
)

// optionals are the optional interfaces of package durable, each with the engines that it applies to.
var optionals = []struct {
	name         string
	applies, has func(engine any) bool
}{
	{"TxEngine", is[durable.LogEngine], has[durable.TxEngine]},
	{"TxChecker", has[durable.TxEngine], has[durable.TxChecker]},
	{"ViewRepairer", has[durable.TxEngine], has[durable.ViewRepairer]},
	{"KeyRegistrar", is[durable.LogEngine], has[durable.KeyRegistrar]},
	{"MarkReader", is[durable.LogEngine], has[durable.MarkReader]},
	{"TurnEngine", is[any], has[durable.TurnEngine]},
	{"StopReporter", is[any], has[durable.StopReporter]},
	{"Scrubber", is[durable.LogEngine], has[durable.Scrubber]},
	{"CongestionReporter", is[any], has[durable.CongestionReporter]},
	{"SharingReporter", is[any], has[durable.SharingReporter]},
	{"LagPoller", is[durable.LogEngine], has[durable.LagPoller]},
	{"RowFinder", is[durable.Engine], has[durable.RowFinder]},
	{"Copier", is[durable.Engine], has[durable.Copier]},
	{"LogCopier", is[durable.LogEngine], has[durable.LogCopier]},
	{"Expirer", is[durable.LogEngine], has[durable.Expirer]},
	{"SummaryLister", has[durable.Expirer], has[durable.SummaryLister]},
	{"Clock", has[durable.Expirer], has[durable.Clock]},
}

func is[T any](engine any) bool {
	_, ok := engine.(T)
	return ok
}

func has[T any](engine any) bool {
	_, ok := durable.As[T](engine)
	return ok
}

// Lacks returns the names of the optional interfaces of package durable that engine could implement
// and does not. The documentation of each says what is lost without it. [Records] and [Logs] log the
// list. To test a [durable.Wrapper], compare its list with that of the engine inside.
func Lacks(engine any) (names []string) {
	for _, optional := range optionals {
		if optional.applies(engine) && !optional.has(engine) {
			names = append(names, optional.name)
		}
	}
	return names
}

func logLacks(t *testing.T, engine any) {
	t.Helper()
	if names := Lacks(engine); len(names) > 0 {
		t.Logf("%T lacks these optional interfaces of package durable: %v", engine, names)
	}
}
