# The checks of the source, and the targets that run the stages in .ci/checks.

.PHONY: preflight gofmt platforms check-changed check-long check-all

preflight: gofmt ## the quickest checks: gofmt, the pins, and that every module builds
	go -C internal/tools run ./release "$(CURDIR)" -check-pins
	@# Unlike go build, this links nothing.
	@set -e; for m in $(filter-out $(HEAVY),$(MODULES)); do go -C $$m list -export ./... >/dev/null; done

gofmt: ## fail if a Go file is not formatted
	@set -e; files=$$($(SOURCES) | xargs gofmt -l); if [ -n "$$files" ]; then echo "not gofmted: $$files"; exit 1; fi

$(TOOLS): internal/tools/go.sum
	go -C internal/tools build -o "$(CURDIR)/bin/" tool

platforms: ## the root module and its tests compile for Windows and macOS
	GOOS=windows go list -test -export ./... >/dev/null
	GOOS=darwin go list -test -export ./... >/dev/null

check-changed: ## the long checks and the mutants that the changes since BASE affect; LIST=1 only lists the checks
	@set -e; targets=$$(go -C internal/tools run ./affected "$(CURDIR)" "$(base)"); \
		[ -n "$(LIST)" ] || .ci/stages $$targets mutants

check-long: ## all checks that are too slow for CI, except the mutants
	@.ci/stages $(call checks,long)

check-all: ## everything, with new seeds: nightly, and before a release
	@RAPID_SEED=$${RAPID_SEED:-0} .ci/stages $(call checks,first) check check-long $(call checks,all)
