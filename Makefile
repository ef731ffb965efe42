# Every module is tested on its own, as its users get it, also beside a go.work of your own.
export GOWORK := off

# Modules that need nothing but Go, those whose tests need a server or more time, and the rest.
PURE     := . examples backends/sheets backends/sqlite observe/otelferry cmd/ferryctl
SERVICES := backends/postgres backends/etcd backends/etcd/etcdtest examples/fleet examples/service cmd/ferryctl/internal/servers
MODULES  := $(PURE) $(SERVICES) bench internal/tools
TOOLS    := $(addprefix $(CURDIR)/bin/,staticcheck go-errorlint godot)

# How many random histories each simulation makes in check, and under the race detector.
HISTORIES := 400000
RACED     := 40000

# Which mutants are the sample: one of 2026-03-01 is the same for everybody.
DAY ?= $(shell date -u +%F)

.PHONY: help all demo test race sim tables mutants mutants-due mutants-all mutants-sample formal services clients release release-test check lint bench tidy

help: ## show this list
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 16

all: lint test ## lint and test

demo: ## run the main job: writers, an outage of the view, and its recovery
	@echo "building the demo (a minute or two the first time)"
	go -C examples run ./projectedwrites

test: ## the tests of every module that needs nothing but Go
	@set -e; for m in $(PURE) bench; do echo "== $$m"; go -C $$m test ./...; done

race: ## the same tests under the race detector
	@set -e; for m in $(PURE); do echo "== $$m"; go -C $$m test -race -timeout=20m ./...; done

sim: ## every interleaving of larger worlds, and over a million random histories
	go test -count=1 -timeout=20m -v -run 'TestExplore|TestPartialHeal|Simulation|TestRefines' ./sim/worlds/fold -args -sim.full -sim.histories=$(HISTORIES)
	@# A history of a log takes five times as long.
	go test -count=1 -timeout=20m -v -run 'TestExplore|Simulation' ./sim/worlds/logs -args -sim.full -sim.histories=$$(($(HISTORIES) / 4))
	go test -count=1 -timeout=20m -race -run Simulation ./sim/worlds/fold ./sim/worlds/logs -args -sim.histories=$(RACED)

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

formal: ## every interleaving of the specifications, with TLC (needs java and python3)
	formal/run

services: ## the tests of the stores that are servers, under the race detector (needs PostgreSQL's programs, PgBouncer and strace)
	@set -e; for m in $(filter-out backends/etcd/etcdtest,$(SERVICES)); do echo "== $$m"; go -C $$m test -race -timeout=20m -skip TestLongLog ./...; done
	@# The race detector makes a log of 100,000 entries ten times as slow.
	go -C backends/postgres test -run TestLongLog .
	@# Three servers of etcd are in the process of these tests: the race detector makes them three times as slow.
	@echo "== backends/etcd/etcdtest"; go -C backends/etcd/etcdtest test -timeout=20m ./...
	go -C bench test ./stores -args -stores.all

clients: .cache/python/installed ## gspread and Google's client for Python against the fake of Google Sheets (needs python3 with venv)
	go -C backends/sheets run ./sheetstest/clients $(CURDIR)/.cache/python/bin/python

.cache/python/installed: backends/sheets/sheetstest/clients/requirements.txt
	python3 -m venv --clear .cache/python
	.cache/python/bin/python -m pip install --quiet --disable-pip-version-check -r $<
	touch $@

release: ## commit and tag a release of every module, VERSION=v0.1.0, and publish nothing
	go -C internal/tools run ./release "$(CURDIR)" "$(VERSION)"

release-test: ## strangers get the modules of a release, and run their examples
	go -C internal/tools test -count=1 -timeout=20m ./...

check: lint test race sim mutants-due mutants-sample formal services clients release-test ## everything, but only a part of the mutants

lint: $(TOOLS) ## gofmt, vet, staticcheck, errorlint and godot, in every module
	@files=$$(git ls-files '*.go' | xargs gofmt -l); if [ -n "$$files" ]; then echo "not gofmted: $$files"; exit 1; fi
	@git ls-files '*.go' | xargs $(CURDIR)/bin/godot
	@set -e; for m in $(MODULES); do echo "== $$m"; (cd $$m; go vet ./...; $(CURDIR)/bin/staticcheck ./...; $(CURDIR)/bin/go-errorlint -errorf -errorf-multi -asserts -comparison ./...); done

$(TOOLS): internal/tools/go.sum
	go -C internal/tools build -o $(CURDIR)/bin/ tool

bench: ## side-by-side benchmarks; writes docs/benchmarks.md and docs/benchmarks-stores.md
	go -C bench run ./stores -write
	go -C bench run . -write

tidy: ## go mod tidy in every module
	@set -e; for m in $(MODULES); do go -C $$m mod tidy; done
