# Every tool comes from node_modules: whatever Node runs npm, Node 26 runs everything else.
BIN := node_modules/.bin
NODE := $(BIN)/node
# Written by this Makefile when npm ci has succeeded to its last step, which npm's own files do not tell.
INSTALLED := node_modules/.installed

# Where the lab downloads Kubernetes. With `none`, or if that fails, it tries conda-forge and then compiles it.
export BERTH_KUBERNETES_URL ?= https://dl.k8s.io

.DEFAULT_GOAL := help
.PHONY: help deps check test test-all conformance sim bench format image release manifest lab-up lab-down demo
# Targets such as image and test would fight over build/; the recipes use both cores themselves.
.NOTPARALLEL:

help: ## List the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-11s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

deps: $(INSTALLED) ## Install what package-lock.json names (npm ci), if that has not been done

$(INSTALLED): package-lock.json
	npm ci --no-fund --no-audit
	@touch $@

check: deps ## Types, lint, house rules, unit and simulation tests: no root, under a minute
	@$(NODE) scripts/test.ts check

test: deps ## check, all simulations, real interfaces, the main lab stories (root); SLICE=n: a slice of the others too
	@$(NODE) scripts/test.ts test $(SLICE)

test-all: deps ## Everything there is, for releases: every lab story (root)
	@$(NODE) scripts/test.ts all

conformance: image ## Kubernetes' own specs for load balancers against Berth in the lab, or those with ONLY=words in their name (root)
	@$(NODE) test/conformance/conformance.ts "$(ONLY)"

sim: deps ## Random faults for the speakers in a simulation: SEED=1 RUNS=1000 NODES=3 FAULTS=8 OUTAGES=20 STALLS=20 ADDRESSES=2
	@SEED="$(SEED)" RUNS="$(RUNS)" NODES="$(NODES)" FAULTS="$(FAULTS)" OUTAGES="$(OUTAGES)" $(NODE) test/sim/cli.ts

bench: deps ## The figures as JSON lines, all, or ONLY=name, or ONLY=start of names (root)
	@$(NODE) scripts/image.ts >&2
	@$(NODE) test/bench/bench.ts "$(ONLY)"

format: deps ## Format the sources and apply the linter's safe fixes
	@$(BIN)/biome check --write .

image: deps ## Build build/image/berth.tar, an OCI archive; for other nodes than this machine: PLATFORMS=linux/amd64,linux/arm64
	@$(NODE) scripts/image.ts "$(PLATFORMS)"

release: deps ## What a release hands out, in dist/: VERSION=1.2.3 IMAGE=registry/name; PLATFORMS= as above, both if not given
	@$(NODE) scripts/release.ts "$(VERSION)" "$(IMAGE)" "$(PLATFORMS)"

manifest: deps ## Write deploy/berth.yaml, the chart's copy of it and docs/reference.md from crds, deploy/parts and the programs
	@$(NODE) scripts/manifest.ts

lab-up: deps ## Start the lab: a real cluster in network namespaces of this machine (root)
	@$(NODE) test/lab/cli.ts up

lab-down: deps ## Stop the lab and remove everything it made on this machine (root)
	@$(NODE) test/lab/cli.ts down

demo: image ## Show an address surviving its node, on a real cluster (root)
	@$(NODE) test/demo/demo.ts
