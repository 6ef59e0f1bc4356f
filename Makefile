# Run `make help` to list the targets.

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:

# Programs, tests and the linter use the same flags, so that nothing is compiled twice.
# testenv/internal/build/flags.go has the same values, and explains them.
tags := kustomize_disable_go_plugin_support
export GOFLAGS := -buildvcs=false -trimpath -gcflags=all=-dwarf=false -tags=$(tags)
export CGO_ENABLED := 0
# Without this variable, tests skip instead of building or downloading what they need.
export FAIRLEAD_TEST_SETUP := 1

programs := fairlead-bridge fairlead fairlead-agent testenv
# Only the command line selects steps, so that a stray environment variable cannot shorten a run.
only := $(if $(filter command line,$(origin ONLY)),$(ONLY))
# This command prints the version of the working tree, with its commit. Tests do not use it, so that a commit
# invalidates nothing that they have built.
build_version := GOOS= GOARCH= go run ./internal/release/cmd/build-version
# A target that runs Maven must depend on bin/prepare, which selects the JDK.
maven := jdk=$$(bin/prepare path java) && JAVA_HOME="$$jdk" MAVEN_OPTS="$${MAVEN_OPTS:-} -XX:TieredStopAtLevel=1 -XX:+UseSerialGC" mvn -B -q -Dstyle.color=never -f plugin-descriptor/pom.xml

# The test environment needs Linux. The release targets must also work with make 3.81 and the BSD tools of macOS.
os := $(shell uname -s)
ifneq ($(os),Linux)
linux_goals := $(filter check test ci test-all test-mysql test-postgres test-upstream soak integration demo fuzz record bench% bin/testenv bin/demo bin/bench,$(MAKECMDGOALS))
ifneq ($(linux_goals),)
$(error make $(linux_goals) needs Linux, but this is $(os); use a Linux VM or container. make build, make dist and make push also work on macOS)
endif
programs := $(filter-out testenv,$(programs))
endif

ifeq ($(origin BASE),command line)
ifneq ($(filter dist push,$(MAKECMDGOALS)),)
$(error BASE applies only to make images; to publish the agent on another base, see docs/reference/credentials.md#other-exec-plugins)
endif
endif

.PHONY: help
help: ## List the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-17s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: build
build: $(addprefix bin/,$(programs)) plugin ## Build the binaries into bin/ and the plugin into plugin-descriptor/target/

bin/fairlead-bridge: package = ./bridge/cmd/fairlead-bridge
bin/fairlead: package = ./bridge/cmd/fairlead
bin/fairlead-agent: package = ./agent/cmd/fairlead-agent
bin/testenv: package = ./testenv/cmd/testenv
bin/prepare: package = ./testenv/cmd/prepare
bin/testrun: package = ./testenv/cmd/testrun
bin/demo: package = ./integration/demo
bin/bench: package = ./integration/benchmarks
bin/agent-fleet: package = ./agent/cmd/agent-fleet
# Always run go build, which tracks its own dependencies.
.PHONY: $(addprefix bin/,$(programs) prepare testrun demo bench agent-fleet)
$(addprefix bin/,$(programs) prepare testrun demo bench agent-fleet):
	@stamp=$(if $(filter bin/fairlead%,$@),$$($(build_version) linker)); \
	GOGC=off GOMEMLIMIT=1GiB go build -ldflags="-w $$stamp" -o $@ $(package)

# Missing programs are listed before anything is compiled.
.PHONY: preflight
bin/prepare bin/testrun: preflight
preflight:
	@testenv/preflight $(if $(only),,$(MAKECMDGOALS))

.PHONY: version
version: ## Print the version that a build from this tree reports
	@$(build_version)

.PHONY: plugin
plugin: bin/prepare
	@bin/prepare java maven
	version=$$($(build_version) maven); $(maven) $$version -Dmaven.test.skip=true package

# testenv/internal/testrun/tiers.go defines the steps of each tier.
.PHONY: check test ci test-all test-upstream soak
check: ## Run format, generated code, linters and changed unit tests, without the race detector
test: ## Run the unit tests, the plugin's tests and an end-to-end deploy (ONLY="step ...")
ci: ## Run the rest of the CI gate, after make test: linters, suites, and tests on other servers (ONLY="step ...")
test-all: ## Run every suite on every Clouddriver release and install path (ONLY="step ...")
soak: ## Run randomized tests with a new seed, the fuzzers and the long simulation (FUZZTIME=, STEPS=)
test-upstream: ## Run deploys and pipelines through a real Clouddriver and Orca, and fail on any skip
check test ci test-all test-upstream soak: bin/prepare bin/testrun
	@exec bin/testrun $@ $(only)

.PHONY: test-mysql
test-mysql: bin/prepare bin/testrun ## Run the SQL and end-to-end tests on MySQL 8 instead of MariaDB
	@exec bin/testrun test-all mysql mysql-journal

.PHONY: test-postgres
test-postgres: bin/prepare bin/testrun ## Run the SQL, parity, restart and robustness tests on PostgreSQL
	@exec bin/testrun test-all postgres postgres-journal postgres-cli postgres-parity postgres-robustness postgres-16 postgres-17 postgres-18

.PHONY: lint-java test-plugin fuzz-plugin
lint-java: bin/prepare
	$(maven) test-compile pmd:check

test-plugin: bin/prepare
	$(maven) package

fuzz-plugin: bin/prepare
	$(maven) test -Dtest='*FuzzTest' -Dfuzz.seconds=60

.PHONY: lint-deck
lint-deck: bin/prepare ## Type-check and lint the Deck plugin (FIX=1 also formats it)
	@node=$$(bin/prepare path nodejs); modules=$$(bin/prepare path node-modules); PATH="$$modules/.bin:$$node:$$PATH"; \
	cd plugin-descriptor/deck; rm -rf node_modules; ln -s "$$modules" node_modules; \
	biome check --error-on-warnings $(if $(FIX),--write); tsc

.PHONY: integration
integration: bin/prepare ## Test the install paths, in containers if Docker is available (ENV=container|process)
	@bin/prepare
	@if [ "$(ENV)" != process ]; then \
	  echo "== environment: container"; code=0; integration/install/with-docker integration/install/run -env=container || code=$$?; \
	  if [ $$code != 125 ] || [ "$(ENV)" = container ]; then exit $$code; fi; \
	fi; \
	echo "== environment: process"; integration/install/run -env=process

# The packager reads its settings from the environment, to which make exports command-line variables. It is a separate
# module, so that the binaries do not depend on its libraries. It is built for the host, regardless of GOARCH.
.PHONY: bin/packager
bin/packager:
	@GOOS= GOARCH= go build -C images -o ../$@ ./cmd/packager

.PHONY: dist push images
dist: ## Build the release into dist/, without Docker (PLATFORMS=, DIST=, ALLOW_DIRTY=1)
push: ## Push the images and the chart to REGISTRY=, and write bin/fairlead (COSIGN_KEY=, OVERWRITE=1, PLAIN_HTTP=1)
images: ## Build the agent, bridge and plugin images and load them into Docker (BASE=, PREFIX=, VERSION=, GOARCH=)
dist push images: bin/packager
	@exec bin/packager $@

# Each operating system has its own source files, so the CLI is checked for each one that a release includes.
.PHONY: govulncheck
govulncheck: bin/prepare ## Check the released programs for known vulnerabilities (VULNDB= is the URL of a mirror)
	@tool=$$(bin/prepare path govulncheck); \
	check() { echo "== $$1"; GOOS=$$1 "$$tool" $${VULNDB:+-db "$$VULNDB"} -tags '$(tags)' "$${@:2}"; }; \
	check linux ./bridge/cmd/fairlead ./bridge/cmd/fairlead-bridge ./agent/cmd/fairlead-agent ./plugin-descriptor/cmd/plugin-copy && \
	check darwin ./bridge/cmd/fairlead && \
	check windows ./bridge/cmd/fairlead

# The result must not depend on whether shellcheck or pyflakes is installed.
.PHONY: lint-workflows
lint-workflows: bin/prepare ## Check the GitHub Actions workflows with actionlint
	@tool=$$(bin/prepare path actionlint); "$$tool" -shellcheck= -pyflakes= .github/workflows/*.yml

FUZZTIME ?= 1m
.PHONY: fuzz
fuzz: ## Run each fuzz target for FUZZTIME= (1m); IN= limits the directories
	@failed=; files=$$(grep -rl --include='*_test.go' '^func Fuzz' $(or $(IN),.)); for file in $$files; do \
	  for name in $$(sed -n 's/^func \(Fuzz[A-Za-z0-9]*\)(.*/\1/p' $$file); do \
	    echo "== $${file%/*} $$name"; \
	    go test -vet=off ./$${file%/*} -run '^$$' -fuzz "^$$name\$$" -fuzztime $(FUZZTIME) || failed="$$failed $$name"; \
	  done; \
	done; \
	if [ -n "$$failed" ]; then echo "failed:$$failed"; exit 1; fi

STEPS ?= 100000000
.PHONY: simulate
simulate: ## Simulate STEPS= steps of the link protocol and of group rollouts under faults, with a new seed
	go test ./proto/link -count=1 -v -timeout 0 -run SimulationUnderFaults -steps=$(STEPS) -seed=$(or $(FAIRLEAD_TEST_SEED),0)
	FAIRLEAD_TEST_SEED=$(or $(FAIRLEAD_TEST_SEED),$$(date +%s)) \
		go test ./bridge/internal/group/pure/rollout -count=1 -v -timeout 0 -run Simulation_KeepsInvariants -steps=$(STEPS)

.PHONY: demo
demo: bin/prepare ## Run pipelines in Spinnaker, beside a built-in account (KEEP=1 leaves it running, CLOUDDRIVER=RELEASE, CLUSTER=embedded|full|node|docker|kubeconfig)
	@FAIRLEAD_BUILD=$$($(build_version)); export FAIRLEAD_BUILD; bin/prepare demo && bin/demo

.PHONY: bench
bench: bin/bench ## Benchmark deploys, reads and cache lag against the built-in provider; integration/benchmarks/README.md lists the other benchmarks
	@bin/bench

benchmarks := $(addprefix bench-,accounts cache failover fleet hub operations outages pipelines providers release rollouts search watchcheck)
.PHONY: $(benchmarks)
bench-failover bench-release bench-rollouts: bin/agent-fleet
$(benchmarks): bench-%: bin/bench
	@bin/bench $* $(ARGS)

.PHONY: generate
generate: bin/prepare ## Regenerate proto/gen, the admin client and the Deck plugin's index.js
	@tools=$$(bin/prepare path tools); PATH="$$tools:$$PATH" proto/generate
	@go test ./internal/repocheck -run TestAdminClient_MatchesService -update
	@go run ./plugin-descriptor/cmd/deck-bundle

.PHONY: record
record: bin/prepare ## Record release VERSION= for the compatibility tests, from HEAD or from COMMIT=
	@tools=$$(bin/prepare path tools); PATH="$$tools:$$PATH" integration/compat/record $(VERSION)

.PHONY: clean
clean: ## Remove build output from the tree; the cache is kept
	rm -rf bin dist .dist.partial plugin-descriptor/target
