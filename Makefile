# Every module is tested on its own, as its users get it, also beside a go.work of your own.
export GOWORK := off

# Modules that need nothing but Go, those whose tests need a server or more time, and the rest.
PURE     := . examples backends/sheets backends/sqlite observe/otelferry observe/otel cmd/ferryctl
SERVICES := backends/postgres backends/etcd backends/etcd/etcdtest examples/existing examples/fleet examples/orders examples/service examples/wallet cmd/ferryctl/internal/servers
MODULES  := $(PURE) $(SERVICES) backends/mongodb bench internal/tools
TOOLS    := $(addprefix $(CURDIR)/bin/,staticcheck go-errorlint godot)

# Only check-all runs these under the race detector, which would add four minutes to CI.
UNRACED  := examples cmd/ferryctl/internal/servers

# The packages of the module $m, without the simulators, which have targets of their own.
PACKAGES = $$(go -C $$m list -e ./... | grep -vE '/sim/(internal|worlds)/')

# How many random histories each simulation makes in sim-all, and under the race detector.
HISTORIES := 400000
RACED     := 40000

# Which mutants are the sample: one of 2026-03-01 is the same for everybody.
DAY ?= $(shell date -u +%F)

.PHONY: help all demo install test race race-rest long timers metering seeds sim sim-race sim-all tables mutants mutants-due mutants-all mutants-sample
.PHONY: formal formal-large services mongodb demo-mongodb clients api pin release release-test check check-all lint bench tidy

help: ## show this list
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 16

all: lint test ## lint and test

demo: ## run the main job: writers, an outage of the view, and its recovery
	@echo "building the demo (a minute or two the first time)"
	go -C examples run ./projectedwrites

install: ## put ferryctl and sheetsq in GOBIN (by default ~/go/bin)
	go -C cmd/ferryctl install .
	go -C backends/sheets install ./cmd/sheetsq

test: ## the quick tests of every module that needs nothing but Go
	@set -e; for m in $(PURE) bench; do echo "== $$m"; go -C $$m test -short $(PACKAGES); done
	@# The test cache does not notice changes outside the module, where the mutated files are.
	go -C internal/tools test -count=1 ./mutants

race: ## their full tests, kill tests included, under the race detector
	@set -e; for m in $(filter-out $(UNRACED),$(PURE)); do echo "== $$m"; go -C $$m test -race -timeout=20m $(PACKAGES); done

race-rest: ## the examples, and ferryctl on servers, under the race detector
	@set -e; for m in $(UNRACED); do echo "== $$m"; go -C $$m test -race -timeout=20m -skip TestMongoDB ./...; done

long: ## their tests that are too slow for the race detector: the examples, long_test.go and sim_test.go
	go -C examples test -timeout=20m ./...
	@set -e; for m in backends/sheets backends/sqlite; do echo "== $$m"; go -C $$m test -timeout=20m \
		-run "^($$(git grep -hoE '^func Test[[:alnum:]]+' -- "$$m/*long_test.go" "$$m/*sim_test.go" | cut -c6- | paste -sd '|' -))$$" ./...; done
	@# The concurrent checks of sheetstore's conformance suite are quick enough for it. grep fails if none ran.
	@out=$$(go -C backends/sheets test -race -tags concurrent -v -run '^TestConformance$$/P1/rows/rows_at_once/^at_once' ./sheetstore) \
		&& echo "$$out" | grep 'PASS: .*/at_once' || { echo "$$out"; exit 1; }

timers: ## the idle cost of a million waiting timers
	go test -count=1 -timeout=20m -run TestL116 . -args -timers=1000000

metering: ## examples/metering on a million records, killed and restarted
	go -C examples test -count=1 -timeout=20m -run TestKilledAndRestarted ./metering -args -records=1000000

seeds: ## the tests of Sheets whose seed is otherwise fixed, with new seeds
	RAPID_CHECKS=200 go -C backends/sheets test -count=1 -timeout=20m -run '^TestSimulation$$' . ./tables
	go -C backends/sheets test -count=1 -timeout=20m -run '^TestConformance$$' ./sheetstore -args -seed=0

sim: ## the simulators: every interleaving of small scenarios, and random histories
	go test -timeout=20m ./sim/internal/... ./sim/worlds/...

sim-race: ## the simulators under the race detector
	go test -timeout=20m -race ./sim/internal/... ./sim/worlds/lanes
	go test -timeout=20m -race ./sim/worlds/fold ./sim/worlds/logs -args -sim.histories=$(RACED)

sim-all: ## every interleaving of larger scenarios, and over a million random histories
	go test -count=1 -timeout=20m -v -run 'TestExplore|TestPartialHeal|Simulation|TestRefines' ./sim/worlds/fold -args -sim.full -sim.histories=$(HISTORIES)
	@# A history of a log takes five times as long.
	go test -count=1 -timeout=20m -v -run 'TestExplore|Simulation' ./sim/worlds/logs -args -sim.full -sim.histories=$$(($(HISTORIES) / 4))

tables: ## write the generated parts of docs/ (five minutes)
	go test -count=1 -timeout=20m -p 1 -run 'TestExplore|TestPartialHeal' ./sim/worlds/fold ./sim/worlds/logs -args -sim.full -sim.tables
	go -C internal/tools run ./mutants -docs

mutants: ## switch every rule off, one at a time: a test must go red for each
	go -C internal/tools run ./mutants

mutants-due: ## a fifth of them, that of DAY
	go -C internal/tools run ./mutants -due $(DAY)

mutants-all: ## mutants by general rules, of all packages, or of PKG="fold ferry" (hours; it can be interrupted)
	go -C internal/tools run ./mutate "$(CURDIR)" $(PKG)

mutants-sample: ## those of one package that DAY chooses, for two minutes
	go -C internal/tools run ./mutate -sample $(DAY) "$(CURDIR)"

formal: ## model-check the small configurations of the specifications with TLC (needs java and python3)
	formal/run -fast

formal-large: ## the remaining configurations
	formal/run -large

services: ## the tests of the stores that are servers, under the race detector (needs PostgreSQL's programs, PgBouncer and strace)
	@set -e; for m in $(filter-out backends/etcd/etcdtest $(UNRACED),$(SERVICES)); do echo "== $$m"; go -C $$m test -race -timeout=20m -skip 'TestLongLog|TestMongoDB|Test/^mongodb$$' ./...; done
	go -C cmd/ferryctl/internal/servers test -timeout=20m -skip TestMongoDB ./...
	@# The race detector makes a log of 100,000 entries ten times as slow.
	go -C backends/postgres test -run TestLongLog .
	@# Three servers of etcd are in the process of these tests: the race detector makes them three times as slow.
	@echo "== backends/etcd/etcdtest"; go -C backends/etcd/etcdtest test -timeout=20m ./...
	go -C bench test ./stores -args -stores.all

mongodb: ## the tests on MongoDB, with failovers and sharding (needs mongod, mongos and PostgreSQL's programs)
	go -C backends/mongodb test -race -timeout=20m -skip 'TestKit|Failover|TestSharded' .
	@# The race detector would take the CPU that the clusters need.
	go -C backends/mongodb test -timeout=20m -run 'TestKit|Failover|TestSharded' .
	go -C cmd/ferryctl/internal/servers test -run TestMongoDB .
	go -C examples/wallet test -run '/^mongodb$$' -skip TestRollingUpgrade .
	go -C examples/orders test -run '/^mongodb$$' .
	go -C bench test -run TestContendersDoTheJob ./internal/postings
	@$(MAKE) --no-print-directory demo-mongodb

demo-mongodb: ## two wallet instances on a sharded MongoDB cluster that loses a primary (needs mongod and mongos)
	go -C examples/wallet run ./failover

clients: .cache/python/installed ## gspread and Google's client for Python against the fake of Google Sheets (needs python3 with venv)
	go -C backends/sheets run ./sheetstest/clients $(CURDIR)/.cache/python/bin/python

.cache/python/installed: backends/sheets/sheetstest/clients/requirements.txt
	python3 -m venv --clear .cache/python
	.cache/python/bin/python -m pip install --quiet --disable-pip-version-check -r $<
	touch $@

api: ## programs of every release still compile
	go -C internal/tools run ./api "$(CURDIR)"

pin: ## commit go.mod files that require the current code of their sibling modules
	go -C internal/tools run ./release "$(CURDIR)" -pin

release: ## commit and tag a release of every module, VERSION=v0.1.0, and publish nothing
	go -C internal/tools run ./release "$(CURDIR)" "$(VERSION)"

release-test: ## install every module from git and from a release, and test the other tools
	go -C internal/tools test -count=1 -timeout=20m $$(go -C internal/tools list ./... | grep -v '/mutants$$')

check: lint api race long sim formal services mongodb clients release-test ## what CI runs after make test

check-all: test check race-rest timers metering seeds sim-all sim-race formal-large mutants mutants-sample ## everything, before a release

lint: $(TOOLS) ## gofmt, vet, staticcheck, errorlint and godot, in every module
	@files=$$(git ls-files '*.go' | xargs gofmt -l); if [ -n "$$files" ]; then echo "not gofmted: $$files"; exit 1; fi
	@git ls-files '*.go' | xargs $(CURDIR)/bin/godot
	@set -e; for m in $(MODULES); do echo "== $$m"; (cd $$m; go vet ./...; $(CURDIR)/bin/staticcheck ./...; $(CURDIR)/bin/go-errorlint -errorf -errorf-multi -asserts -comparison ./...); done

$(TOOLS): internal/tools/go.sum
	go -C internal/tools build -o $(CURDIR)/bin/ tool

bench: ## side-by-side benchmarks; updates docs/benchmarks.md
	go -C bench run ./stores -write
	set -e; for s in postings features latency sustained; do go -C bench run ./stores -section $$s -write; done
	go -C bench run . -write

tidy: ## go mod tidy in every module
	@set -e; for m in $(MODULES); do go -C $$m mod tidy; done
