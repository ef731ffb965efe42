# Every module is tested on its own, as its users get it, also beside a go.work of your own.
export GOWORK := off

# With -trimpath, builds in other directories, as in the install test, share the build cache.
# Tests do not run vet, because lint does.
export GOFLAGS := $(shell go env GOFLAGS) -trimpath -vet=off

# Modules that need nothing but Go, those whose tests need a server or more time, and the rest.
PURE     := . examples backends/sheets backends/sqlite observe/otelferry observe/otel cmd/ferryctl
SERVICES := backends/postgres backends/etcd backends/etcd/etcdtest examples/existing examples/fleet examples/orders examples/service examples/wallet cmd/ferryctl/internal/servers
MODULES  := $(PURE) $(SERVICES) backends/mongodb bench internal/tools
TOOLS    := $(addprefix $(CURDIR)/bin/,staticcheck go-errorlint godot)

# The modules whose quick tests CI runs under the race detector.
LIBRARIES := . backends/sheets backends/sqlite observe/otelferry

# The tests of other modules that need MongoDB.
ON_MONGODB := TestMongoDB|Test/^mongodb$$

# The tests of backends/mongodb that CI leaves out. Each starts clusters of its own.
CLUSTERS := TestShard|TestDump

# Type checkers spend much of their time collecting garbage.
lint api: export GOGC := 300
lint api: export GOMEMLIMIT := 3GiB

# The packages of the module $m, without the simulators, which have targets of their own.
PACKAGES = $$(go -C $$m list -e ./... | grep -vE '/sim/(internal|worlds)/')

# How many random histories each simulation makes in sim-all, and under the race detector.
HISTORIES := 400000
RACED     := 40000

# Which mutants are the sample: one of 2026-03-01 is the same for everybody.
DAY ?= $(shell date -u +%F)

.PHONY: help all demo install test test-full race race-build race-all timers metering recovery histories shop seeds sim sim-lanes sim-race sim-all tables
.PHONY: mutants mutants-all mutants-sample formal formal-large services mongodb mongodb-rest demo-mongodb clients api pin release
.PHONY: tools-test install-test release-test check check-long check-all lint bench tidy

help: ## show this list
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 16

all: lint test ## lint and test

demo: ## run the main job: writers, an outage of the view, and its recovery
	@echo "building the demo (a minute or two the first time)"
	go -C examples run ./projectedwrites

install: ## put ferryctl and sheetsq in GOBIN (by default ~/go/bin)
	go -C cmd/ferryctl install .
	go -C backends/sheets install ./cmd/sheetsq

test: SHORT := -short
test: ## the quick tests of every module that needs nothing but Go
test-full: ## their full tests, kill tests included
test test-full:
	@set -e; for m in $(PURE); do echo "== $$m"; go -C $$m test $(SHORT) -timeout=20m $(PACKAGES); done
	go -C bench test -short ./...
	@# The test cache does not notice changes outside the module, where the mutated files are.
	go -C internal/tools test -count=1 ./mutants

race: ## the libraries' quick tests, and PostgreSQL's conformance and service suites, under the race detector
	@set -e; for m in $(LIBRARIES); do echo "== $$m"; go -C $$m test -race -short -timeout=20m $(PACKAGES); done
	go -C backends/postgres test -race -short -run '^(TestStore|TestLogs|TestInTx|TestInBatch|TestServiceCalls)$$' .

# Compiles the tests of race, and runs none.
race-build:
	@set -e; for m in $(LIBRARIES) backends/postgres; do go -C $$m list -race -test -export $(PACKAGES) >/dev/null; done

race-all: ## the full tests under the race detector, also on servers
	@# It makes a log of 100,000 entries ten times as slow, and the servers in etcdtest three times.
	@set -e; for m in $(PURE) $(filter-out backends/etcd/etcdtest,$(SERVICES)); do echo "== $$m"; \
		go -C $$m test -race -timeout=30m -skip 'TestLongLog|$(ON_MONGODB)' $(PACKAGES); done
	@# It would take the CPU that MongoDB's clusters need.
	go -C backends/mongodb test -race -timeout=30m -skip 'TestKit|TestFailover|TestShard' .
	@# Of sheetstore's conformance suite, only the concurrent checks are quick enough for it. grep fails if none ran.
	@out=$$(go -C backends/sheets test -race -tags concurrent -v -run '^TestConformance$$/P1/rows/rows_at_once/^at_once' ./sheetstore) \
		&& echo "$$out" | grep 'PASS: .*/at_once' || { echo "$$out"; exit 1; }

timers: ## the idle cost of a million waiting timers
	go test -count=1 -timeout=20m -run TestL116 . -args -timers=1000000

metering: ## examples/metering on a million records, killed and restarted
	go -C examples test -count=1 -timeout=20m -run TestKilledAndRestarted ./metering -args -records=1000000

recovery: ## random combinations of faults, on SQLite, PostgreSQL and MongoDB
	@set -e; for m in backends/sqlite backends/postgres backends/mongodb; do echo "== $$m"; \
		go -C $$m test -count=1 -timeout=20m -run TestL122Recovery . -args -recovery.random=8; done

histories: ## 20,000 histories of a correct service, in which servicesim must report nothing
	go test -count=1 -timeout=60m -run TestACorrectServicePasses ./sim/servicesim -args -histories=20000 -rapid.shrinktime=30s

shop: ## 20,000 histories of two services with every feature on
	GOGC=400 go test -count=1 -timeout=120m -run TestTheShopLosesNoMoney ./sim/servicesim -args -shop.histories=20000 -rapid.shrinktime=30s

seeds: ## the tests of Sheets whose seed is otherwise fixed, with new seeds
	RAPID_CHECKS=200 go -C backends/sheets test -count=1 -timeout=20m -run '^TestSimulation$$' . ./tables
	go -C backends/sheets test -count=1 -timeout=20m -run '^TestConformance$$' ./sheetstore -args -seed=0

sim: ## the simulators of records and logs: every interleaving of small scenarios, and random histories
	go test -timeout=20m $$(go list ./sim/internal/... ./sim/worlds/... | grep -v '/lanes$$')

sim-lanes: ## the simulator of lanes
	go test -timeout=20m ./sim/internal/lanes ./sim/worlds/lanes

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

mutants-all: ## mutants by general rules, of all packages, or of PKG="fold ferry" (hours; it can be interrupted)
	go -C internal/tools run ./mutate "$(CURDIR)" $(PKG)

mutants-sample: ## those of one package that DAY chooses, for two minutes
	go -C internal/tools run ./mutate -sample $(DAY) "$(CURDIR)"

formal: ## model-check the small configurations of the specifications with TLC (needs java and python3)
	formal/run -fast

formal-large: ## the remaining configurations
	formal/run -large

services: ## the tests on PostgreSQL and etcd (needs PostgreSQL's programs, PgBouncer and strace)
	@set -e; for m in $(SERVICES); do echo "== $$m"; go -C $$m test -timeout=20m -skip '$(ON_MONGODB)' ./...; done
	go -C bench test -run 'TestCounts|TestSyncs|TestCostOfARequest' . ./internal/postings

mongodb: ## the tests on MongoDB replica sets, with a failover (needs mongod and PostgreSQL's programs)
	go -C backends/mongodb test -timeout=20m -skip '$(CLUSTERS)' .
	go -C cmd/ferryctl/internal/servers test -run TestMongoDB .

mongodb-rest: ## sharded clusters, dumps, and the examples on MongoDB (needs mongod, mongos, the dump tools and PostgreSQL's programs)
	go -C backends/mongodb test -timeout=20m -run '$(CLUSTERS)' .
	go -C examples/wallet test -run '/^mongodb$$' -skip TestRollingUpgrade .
	go -C examples/orders test -run '/^mongodb$$' .
	go -C bench test -run TestContendersDoTheJob ./internal/postings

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

release: ## commit and tag a release of every module, VERSION=v0.8.0, and publish nothing
	go -C internal/tools run ./release "$(CURDIR)" "$(VERSION)"

tools-test: ## the tests of the tools behind api, mutants-all, pin and release
	go -C internal/tools test -count=1 -skip 'TestInstallFromGit|TestStrangers' ./api ./mutate ./release

install-test: ## install every module from git, as the README says
	go -C internal/tools test -count=1 -timeout=60m -run TestInstallFromGit ./release

release-test: ## release a clone, and run the examples of each published module
	go -C internal/tools test -count=1 -timeout=20m -run TestStrangers ./release

# A change must pass or fail for its own sake, so these property tests have a fixed seed. Those of check-long get new ones.
check: export RAPID_SEED ?= 1
check: ## what CI runs on every change
	@.ci/stages demo test-full services mongodb sim api tools-test race -- lint race-build install-test

check-long: ## the checks that are too slow for that, except the mutants
	@.ci/stages test race-all mongodb-rest demo-mongodb clients release-test timers metering recovery histories shop seeds \
		sim-lanes sim-all sim-race formal formal-large mutants-sample

check-all: ## everything: nightly, and before a release
	@.ci/stages check check-long mutants

lint: $(TOOLS) ## gofmt, vet, staticcheck, errorlint and godot, in every module
	@files=$$(git ls-files '*.go' | xargs gofmt -l); if [ -n "$$files" ]; then echo "not gofmted: $$files"; exit 1; fi
	@git ls-files '*.go' | xargs $(CURDIR)/bin/godot
	@set -e; for m in $(MODULES); do echo "== $$m"; (cd $$m; go vet ./...; $(CURDIR)/bin/staticcheck ./...; $(CURDIR)/bin/go-errorlint -errorf -errorf-multi -asserts -comparison ./...); done

$(TOOLS): internal/tools/go.sum
	go -C internal/tools build -o $(CURDIR)/bin/ tool

bench: ## side-by-side benchmarks; updates docs/benchmarks.md
	go -C bench run . -write

tidy: ## go mod tidy in every module, which must all require the same versions
	@set -e; for m in $(MODULES); do go -C $$m mod tidy; done
	go test -run TestOneVersion ./internal/modules
