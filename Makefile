# All tools come from node_modules, so everything runs on Node 26 regardless of which Node runs npm.
BIN := node_modules/.bin
NODE := $(BIN)/node
# Stamp file, written only after npm ci or npm install succeeds. npm's own files do not show whether that completed.
INSTALLED := node_modules/.installed

# URL from which the lab downloads Kubernetes. If it is `none` or the download fails, the lab tries conda-forge and then
# builds from source.
export BERTH_KUBERNETES_URL ?= https://dl.k8s.io

.DEFAULT_GOAL := help
TARGETS := help deps install check test test-all conformance sim bench format image release manifest lab-up lab-down demo
.PHONY: $(TARGETS)
# Targets such as image and test both write to build/, and the recipes already run their own work in parallel.
.NOTPARALLEL:

# In `make install POOL=A - B`, B is a target. make would install with the pool A before it complains about B.
STRAY_WORDS := $(filter-out $(TARGETS) $(INSTALLED),$(MAKECMDGOALS))
ifneq ($(STRAY_WORDS),)
$(error "$(STRAY_WORDS)" is not a target (see make help). Quote a value that has spaces, as in POOL="192.168.1.200 - 192.168.1.220")
endif

help: ## Show this help
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-11s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

deps: $(INSTALLED) ## Install dependencies from package-lock.json (npm ci) if needed

$(INSTALLED): package-lock.json
	npm ci --no-fund --no-audit
	@touch $@

install: deps ## Install or upgrade Berth in the current kubectl context; POOL=192.168.1.200-192.168.1.220 or POOL=dhcp; optional: TRIAL=1, INSTALL_IMAGE, REGISTRY, IMPORT_IMAGE, FORCE=1
	@$(NODE) scripts/install.ts

check: deps ## Run type checks, lint, project rules, unit and simulation tests (no root, under a minute)
	@$(NODE) scripts/test.ts check

test: deps ## Run check, the long tests and the main end-to-end tests, skipping what this machine cannot run; SLICE=n runs what CI runs
	@$(NODE) scripts/test.ts test $(SLICE)

test-all: deps ## Run all tests, including every end-to-end test, before a release; resumes on the same commit; MINUTES=n runs a part (needs root)
	@$(NODE) scripts/test.ts all $(MINUTES)

conformance: deps ## Run the upstream Kubernetes load balancer tests in the lab; ONLY=words filters by name (needs root)
	@$(NODE) test/conformance/conformance.ts "$(ONLY)"

sim: deps ## Simulate speakers under random faults; options: SEED=1 RUNS=1000 NODES=3 FAULTS=8 OUTAGES=20 STALLS=20 ADDRESSES=2 LEASE_SECONDS=10
	@SEED="$(SEED)" RUNS="$(RUNS)" NODES="$(NODES)" FAULTS="$(FAULTS)" OUTAGES="$(OUTAGES)" $(NODE) test/sim/cli.ts

bench: deps ## Run benchmarks and print JSON lines; ONLY=name filters by name or prefix (needs root)
	@$(NODE) test/bench/bench.ts "$(ONLY)"

format: deps ## Format the source code and apply safe lint fixes
	@$(BIN)/biome check --write .

image: deps ## Build the OCI archive build/image/berth.tar; to cross-build, set PLATFORMS=linux/amd64,linux/arm64
	@$(NODE) scripts/image.ts "$(PLATFORMS)"

release: deps ## Build release artefacts in dist/; set VERSION=1.2.3 IMAGE=registry/name; optional: PLATFORMS (default: both), DOWNLOAD_URL (for krew)
	@$(NODE) scripts/release.ts "$(VERSION)" "$(IMAGE)" "$(PLATFORMS)" "$(DOWNLOAD_URL)"

manifest: deps ## Generate the manifests, the chart's copies and docs/reference.md from crds/, deploy/parts/ and the source code
	@$(NODE) scripts/manifest.ts

lab-up: deps ## Start the lab, a real cluster in local network namespaces (needs root)
	@$(NODE) test/lab/cli.ts up

lab-down: deps ## Stop the lab and remove everything it created (needs root)
	@$(NODE) test/lab/cli.ts down

demo: deps ## Show a failover in the fullest cluster that this machine permits; with root and Go, MODE=bgp adds a BGP router, MODE=dhcp a DHCP server
	@$(NODE) test/demo/demo.ts "$(MODE)"
