package servicesim

import (
	"cmp"
	"flag"
	"fmt"
	"reflect"
	"runtime/debug"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry"
)

const (
	// fullHistories is enough for each rare event to be expected in about 25 histories or more. Keep that above 15,
	// so that a run with new seeds practically never misses one.
	fullHistories = 200
	// shortHistories is the default with -short, of which rapid plays a fifth.
	shortHistories = 50
)

var (
	shopHistories = flag.Int("shop.histories", 0, "the number of histories of TestTheShopLosesNoMoney, or 0 for the default")
	shopProcedure = flag.String("shop.procedure", "", "the only procedure that TestTheShopLosesNoMoney draws")
)

var shopTrials = rapid.Custom(func(t *rapid.T) trial {
	settings := drawShopSettings(t)
	p := evenly(t, "plot", plots...)
	if p.middle != nil {
		settings = p.suit(t, settings)
	}
	if *shopProcedure != "" {
		settings.Procedure = *shopProcedure
	}

	s := scenariosOf(settings.world()).Draw(t, "scenario")
	if p.middle != nil {
		s = p.scenario(t, settings, s)
	}
	return trial{scenario: s, world: settings.world, label: fmt.Sprintf("%s: %+v", p.name, settings)}
})

// Laws RetentionRepeatsNoDelivery, RepliesReachTheirSender, OnlyFinishedKeysAreRemoved, ADroppedRouteRepeatsNothing,
// DeletionAfterRemoval, AnOutageDoesNotOutlastAKey, NoWorkIsAbandonedSilently, AnOperatorsMistakeIsRefusedOrUndone and
// AViewOutlastsItsKeys.
func TestTheShopLosesNoMoney(t *testing.T) {
	histories := fullHistories
	if testing.Short() {
		histories = shortHistories
	}
	setFlag(t, "rapid.checks", fmt.Sprint(cmp.Or(*shopHistories, histories)))
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // The heap is small, so by default it is collected all the time.

	reached := checkTrials(t, t, shopTrials)
	t.Log(rareEventTable(reached))

	if *shopProcedure == "" {
		for _, event := range missedRareEvents(reached) {
			t.Errorf("in no history did this happen: %s", event)
		}
	}
}

// notDrawn has the fields of Definition and the methods of Service that the shop's histories leave out, with the reasons.
var notDrawn = map[string]string{
	"Logger": "The kit replaces it with its own, which reads the errors of background work.",
}

// A new field or method fails this test until the simulation draws it.
func TestEveryFeatureIsDrawn(t *testing.T) {
	if testing.Short() {
		t.Skip("plays histories until the rarest operator action has occurred")
	}

	drawn := map[string]bool{}
	for seed := range 50 {
		for _, builds := range rapid.Custom(drawShopSettings).Example(seed).world().services {
			for _, k := range builds {
				switch k := k.(type) {
				case *Kit[wallet, shopCommand, shopEvent]:
					addSetFields(drawn, k.definition)
				case *Kit[purchase, shopCommand, shopEvent]:
					addSetFields(drawn, k.definition)
				}
			}
		}
	}

	var features []string
	for _, typ := range []reflect.Type{reflect.TypeFor[goferry.Definition[int, int, int]](), reflect.TypeFor[goferry.Retention]()} {
		for field := range typ.Fields() {
			if field.IsExported() {
				features = append(features, field.Name)
			}
		}
	}
	for method := range reflect.TypeFor[*goferry.Service[int, int, int]]().Methods() {
		features = append(features, "Service."+method.Name)
	}

	missing := func() (names []string) {
		for _, name := range features {
			if !drawn[name] && notDrawn[name] == "" {
				names = append(names, name)
			}
		}
		return names
	}
	for seed := 0; seed < 500 && len(missing()) > 0; seed++ {
		s := shopTrials.Example(seed)
		for what := range play(t, s.world(), s.scenario, false).reached {
			if what[0] == methodsRow {
				drawn["Service."+what[1]] = true
			}
		}
	}

	for _, name := range missing() {
		t.Errorf("%s is neither drawn by the shop's histories nor listed in notDrawn", name)
	}
	for name := range notDrawn {
		if drawn[name] {
			t.Errorf("%s is drawn: remove it from notDrawn", name)
		}
	}
}

func addSetFields[S, C, E any](set map[string]bool, d goferry.Definition[S, C, E]) {
	for _, fields := range []reflect.Value{reflect.ValueOf(d), reflect.ValueOf(d.Retention)} {
		for field, value := range fields.Fields() {
			set[field.Name] = set[field.Name] || !value.IsZero()
		}
	}
}
