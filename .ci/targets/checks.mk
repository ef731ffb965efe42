# The checks of the source, and the targets that run the stages in .ci/checks.

.PHONY: preflight gofmt alone platforms check-release check-long check-all

preflight: gofmt alone ## the quickest checks: gofmt, and that every module builds
	@# Unlike go build, this links nothing.
	@go list -export work >/dev/null
	@GOWORK=off go -C internal/tools list -export ./... >/dev/null

alone: ## each module finds its imports without the workspace, and in the same versions
	@.ci/alone $(MEMBERS)

gofmt: ## fail if a Go file is not formatted
	@set -e; files=$$($(SOURCES) | xargs gofmt -l); if [ -n "$$files" ]; then echo "not gofmted: $$files"; exit 1; fi

$(TOOLS): internal/tools/go.sum
	GOWORK=off go -C internal/tools build -o "$(CURDIR)/bin/" tool

platforms: ## the root module and its tests compile for Windows and macOS
	GOOS=windows go list -test -export ./... >/dev/null
	GOOS=darwin go list -test -export ./... >/dev/null

check-release: ## the long checks that every release must pass, in under an hour
	@.ci/stages $(call checks,release)

check-long: ## all checks that are too slow for CI, except the mutants
	@.ci/stages $(call checks,release) $(call checks,long)

check-all: ## everything, with new seeds: nightly, and before a tag
	@RAPID_SEED=$${RAPID_SEED:-0} .ci/stages $(call checks,first) $(call checks,main) check check-long $(call checks,all)
