# The benchmarks.

.PHONY: bench peers

bench: ## side-by-side benchmarks; updates docs/benchmarks.md and bench/README.md
	go -C bench run . -write
	go -C bench/peers run . -write

peers: $(TOOLS) ## Watermill, River and DBOS do the benchmark's job (downloads them; needs PostgreSQL's programs)
	.ci/lint bench/peers
	go -C bench/peers test -count=1 -timeout=20m .
