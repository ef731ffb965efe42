# The simulators, the long property tests and the model checker.

.PHONY: sim sim-race sim-all histories shop seeds formal

# How many random histories each simulation makes in sim-all, and under the race detector.
HISTORIES := 400000
RACED     := 40000

# The tests of the kit have deadlines, so test-full runs them.
sim: ## the simulators of records and logs: every interleaving of small scenarios, and random histories
	go test -timeout=60m $$(go list ./sim/internal/... | grep -vE '/sim/internal/(lanes|kit|apitest)(/|$$)')

sim-race: ## the simulators under the race detector
	go test -count=1 -timeout=20m -race $$(go list ./sim/internal/... | grep -vE '/((records|logs)/scenarios|apitest)$$')
	go test -count=1 -timeout=20m -race ./sim/internal/records/scenarios ./sim/internal/logs/scenarios -args -sim.histories=$(RACED)

# A history of a log takes five times as long as one of a record.
sim-all: ## every interleaving of larger scenarios, over a million random histories, and the simulator of lanes
	.ci/go-test -count=1 -timeout=20m -v -run 'TestExplore|TestPartialHeal|Simulation|TestRefines' ./sim/internal/records/scenarios -args -sim.full -sim.histories=$(HISTORIES)
	.ci/go-test -count=1 -timeout=20m -v -run 'TestExplore|Simulation' ./sim/internal/logs/scenarios -args -sim.full -sim.histories=$$(($(HISTORIES) / 4))
	go test -count=1 -timeout=20m ./sim/internal/lanes/...

# Runs the command $1 in two processes at once, because rapid plays one history at a time. Each draws its own seed.
twice = printf '1\n2\n' | xargs -P 2 -I @ $1

histories: EACH := 10000
histories: ## two times EACH=10000 histories of a correct service, in which servicesim must report nothing
	$(call twice,.ci/go-test -count=1 -timeout=60m -run TestACorrectServicePasses ./sim/servicesim -args -histories=$(EACH) -rapid.shrinktime=30s)

shop: EACH := 5000
shop: ## two times EACH=5000 histories of two services with every feature on
	$(call twice,.ci/go-test -count=1 -timeout=60m -run TestTheShopLosesNoMoney ./sim/servicesim -args -shop.histories=$(EACH) -rapid.shrinktime=30s)

seeds: ## the tests of Sheets whose seed is otherwise fixed, with new seeds
	RAPID_CHECKS=200 .ci/go-test -C backends/sheets -count=1 -timeout=20m -run '^TestSimulation$$' . ./tables
	.ci/go-test -C backends/sheets -count=1 -timeout=20m -run '^(TestConformance|TestOutboxConformance)$$' ./sheetstore -args -seed=0 -through

formal: ## model-check the specifications with TLC (needs java and python3)
	formal/run
