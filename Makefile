# Fairlead: build, check, test. `make help` lists what there is.

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:

# One set of flags for all that is compiled without the race detector, so that nothing is compiled twice; testenv builds
# with the same (testenv/internal/build/compile.go). Version control stamps would make every commit rebuild every program.
export GOFLAGS := -buildvcs=false -trimpath
export CGO_ENABLED := 0
tags := kustomize_disable_go_plugin_support

programs := fairlead-bridge fairlead fairlead-agent testenv
report := bin/test-report.jsonl
# Continuous integration believes no earlier result.
fresh := $(if $(CI),-count=1)
# Nobody debugs them: without DWARF they are linked in two thirds of the time.
linked := -ldflags=-w
# Those that take minutes come first, so that the others run beside them.
unit = ./bridge/internal/session ./agent/internal/execute $$(go list ./... | grep -v -e /integration -e /proto/cats$$ -e /proto/link$$)
# Their own tests see to it that they start no goroutine: the race detector only makes them ten times as slow.
pure = ./proto/cats ./proto/link
# What is fuzzed in each run: what parses, but for where that takes hundreds of packages, which are all compiled anew for it.
parsers := proto internal agent/internal/config $(addprefix bridge/internal/,config forwarded kubectl armory/settings)
# The suites, each a make target, in the order in which they begin: long ones first, so that none of them runs alone at
# the end. What is not named here is in test-rest.
named = failover operations parity accounts
moving = dynamic mainjob
# It moves a hundred accounts within a time that people wait, while deploys go on: nothing else runs beside it.
alone = migrate
suites = test-install $(addprefix suite-,$(named)) test-moving test-rest test-mysql test-operate test-containers
# The plugin needs a JDK that knows Java 11's class files; 17 is the one that Clouddriver runs on.
java := $(firstword $(wildcard $(JAVA_HOME) /usr/lib/jvm/java-17-openjdk*))
maven := $(if $(java),JAVA_HOME=$(java) )mvn -B -q -f plugin-descriptor/pom.xml

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-12s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: build
build: $(addprefix bin/,$(programs)) plugin ## build the programs into bin/ and the plugin into plugin-descriptor/target/

bin/fairlead-bridge: package = ./bridge/cmd/fairlead-bridge
bin/fairlead: package = ./bridge/cmd/fairlead
bin/fairlead-agent: package = ./agent/cmd/fairlead-agent
bin/testenv: package = ./testenv/cmd/testenv
bin/prepare: package = ./testenv/cmd/prepare
bin/testsummary: package = ./testenv/cmd/testsummary
bin/demo: package = ./integration/cmd/demo
bin/bench: package = ./integration/cmd/bench
bin/agent-fleet: package = ./agent/cmd/agent-fleet
# Go knows better than make whether there is something to do.
.PHONY: $(addprefix bin/,$(programs) prepare testsummary demo bench agent-fleet)
$(addprefix bin/,$(programs) prepare testsummary demo bench agent-fleet):
	@go build -tags '$(tags)' -o $@ $(package)

# Each bench by the name of its own that it had: bin/bench-cache is bin/bench cache.
benches := $(addprefix bin/bench-,operations cache accounts failover)
.PHONY: $(benches)
$(benches): bin/bench-%: bin/bench
	@printf '#!/bin/sh\nexec "$$(dirname "$$0")/bench" $* "$$@"\n' >$@ && chmod +x $@

.PHONY: plugin
plugin: bin/prepare
	@bin/prepare java maven
	$(maven) -Dmaven.test.skip=true package

.PHONY: check
check: bin/prepare ## format, generated code, lint, unit tests without the race detector
	@unformatted=$$(gofmt -l $$(git ls-files -co --exclude-standard '*.go' | grep -v ^proto/gen/)); \
	  if [ -n "$$unformatted" ]; then echo "not formatted (gofmt -w):"; echo "$$unformatted"; exit 1; fi
	@tools=$$(bin/prepare path tools); PATH="$$tools:$$PATH"; proto/generate --check; golangci-lint run ./...; (cd integration/install && golangci-lint run ./...); cd integration/operate && golangci-lint run ./...
	go test $(pure) $(unit)

.PHONY: test
test: bin/prepare bin/testenv bin/testsummary ## everything: unit tests with the race detector, the plugin's, the suites on real parts
	@rm -f $(report)
	@echo "== parts: found or built once, kept in the cache"
	@bin/prepare
	@bin/testenv archive || echo "== Clouddriver's classes are not archived: each of its starts takes twice as long" >&2
	@echo "== generated code"
	@tools=$$(bin/prepare path tools); PATH="$$tools:$$PATH" proto/generate --check || \
	  echo '{"Name":"generated code (make generate)","Outcome":"fail","Count":1}' >>$(report)
	@# make runs these beside each other, because what a shell puts in the background does not hear Ctrl-C.
	@echo "== unit tests, with the race detector, and the plugin"
	@$(MAKE) --no-print-directory -j2 test-unit test-plugin
	@echo "== suites on real parts, install paths, MySQL 8, and containers"
	@# Three at a time: each runs a whole environment, and waits for half of its time.
	@$(MAKE) --no-print-directory -j3 $(suites)
	@$(MAKE) --no-print-directory $(addprefix suite-,$(alone))
	@echo "== summary"
	@bin/testsummary finish $(report) .ci/allowed-skips

.PHONY: test-unit test-plugin
test-unit:
	@go test -json $(fresh) $(linked) $(pure) | bin/testsummary read $(report) || true
	@{ CGO_ENABLED=1 go test -race -json $(fresh) $(linked) -p 4 -timeout 20m $(unit) || [ $$? = 1 ] || \
	  echo '{"Action":"fail","Package":"unit tests, which did not begin (the race detector needs gcc and libc6-dev)"}'; } | bin/testsummary read $(report) || true

# Its tests wait for most of their time. Then what parses gets what nobody thought of, a thousand times each.
# It is a count because Go 1.26 sometimes reports the end of a fuzzing time as a failure: "context deadline exceeded".
test-plugin:
	@rm -rf plugin-descriptor/target/surefire-reports
	@$(maven) verify >bin/plugin.log 2>&1 || echo '{"Name":"the plugin (mvn verify)","Outcome":"fail","Count":1}' >>$(report)
	@cat bin/plugin.log
	@bin/testsummary surefire $(report) plugin-descriptor/target/surefire-reports
	@$(MAKE) --no-print-directory fuzz FUZZTIME=1000x IN="$(parsers)" >bin/fuzz.log 2>&1 || \
	  { cat bin/fuzz.log; echo '{"Name":"make fuzz IN=proto","Outcome":"fail","Count":1}' >>$(report); }

suite = go test -json -count=1 $(linked) -p 1 -timeout 30m
suite-%:
	@$(suite) ./integration/$* | bin/testsummary read $(report) || true

.PHONY: test-install test-moving test-rest test-operate test-containers
test-moving:
	@$(suite) $(addprefix ./integration/,$(moving)) | bin/testsummary read $(report) || true

test-rest:
	@$(suite) $$(go list ./integration/... | grep -v $(patsubst %,-e /%$$,$(named) $(moving) $(alone))) | bin/testsummary read $(report) || true

test-install:
	@go -C integration/install test -json -count=1 $(linked) -timeout 30m ./... | bin/testsummary read $(report) || true

test-operate:
	@go -C integration/operate test -json -count=1 $(linked) ./... | bin/testsummary read $(report) || true

test-containers:
	@{ integration/install/with-docker integration/install/run -env=container -json -run 'TestMainJobOnEachInstallPathInEachMode/spinnaker-kustomize|TestRunThatEndsBadlyLeavesNothing' || \
	  [ $$? != 125 ] || echo "== not in containers: the install paths ran as processes only" >&2; } | bin/testsummary read $(report) || true

.PHONY: test-mysql
test-mysql: bin/testsummary ## the tests of the database's statements and the main job on a MySQL 8; all others have a MariaDB
	@FAIRLEAD_TEST_DATABASE=mysql go test -json -count=1 $(linked) -p 1 -timeout 30m ./bridge/internal/store ./bridge/internal/cache ./integration/mainjob | \
	  bin/testsummary read $(report) || true

.PHONY: integration
integration: bin/prepare ## the install paths and the main job, in containers where Docker runs or can be started, else as processes (ENV=container|process)
	@bin/prepare
	@if [ "$(ENV)" != process ]; then \
	  echo "== environment: container"; code=0; integration/install/with-docker integration/install/run -env=container || code=$$?; \
	  if [ $$code != 125 ] || [ "$(ENV)" = container ]; then exit $$code; fi; \
	fi; \
	echo "== environment: process"; integration/install/run -env=process

# A base image of this machine, so that no registry is needed; in the open: BASE=gcr.io/distroless/static-debian12:nonroot
BASE ?= local
.PHONY: images
images: plugin ## the images of agent, bridge and plugin, by Docker (BASE=, PREFIX=, VERSION=, GOARCH=)
	@BASE=$(BASE) images/build plugin-descriptor/target/fairlead-clouddriver-plugin.jar

FUZZTIME ?= 1m
.PHONY: fuzz
fuzz: ## everything that parses, with what nobody thought of: FUZZTIME= (1m) for each function, IN= (all) folders
	@failed=; for file in $$(grep -rl --include='*_test.go' '^func Fuzz' $(or $(IN),agent bridge internal proto)); do \
	  for name in $$(sed -n 's/^func \(Fuzz[A-Za-z0-9]*\)(.*/\1/p' $$file); do \
	    echo "== $${file%/*} $$name"; \
	    go test ./$${file%/*} -run '^$$' -fuzz "^$$name\$$" -fuzztime $(FUZZTIME) || failed="$$failed $$name"; \
	  done; \
	done; \
	if [ -n "$$failed" ]; then echo "failed:$$failed"; exit 1; fi

STEPS ?= 100000000
.PHONY: simulate
simulate: ## the link under faults, STEPS= of it from a new seed (make test does a million from a fixed one)
	go test ./proto/link -count=1 -v -timeout 0 -run SimulationUnderFaults -steps=$(STEPS) -seed=0

.PHONY: demo
demo: bin/prepare ## a deploy to a cluster, told as it happens (KEEP=1 leaves it running, COMPARE=1 polls beside it, CLUSTER=full|docker|kubeconfig|embedded)
	@bin/prepare demo && bin/demo

.PHONY: bench
bench: bin/bench ## deploy, read and freshness beside a stock account, as docs/benchmarks.md shows them
	@bin/bench

.PHONY: bench-operations
bench-operations: bin/bench-operations ## many operations at once beside kubectl processes, and operations while watch events flow
	@bin/bench-operations $(ARGS)

.PHONY: bench-cache
bench-cache: bin/bench-cache ## the caching's figures on a fleet of fake API servers (ARGS="-run fresh -o json"; bin/bench-cache -h)
	@bin/bench-cache $(ARGS)

.PHONY: bench-accounts
bench-accounts: bin/bench-accounts ## two thousand accounts on a fleet of fake API servers: Clouddriver's start, one more, memory (ARGS="-accounts 200")
	@bin/bench-accounts $(ARGS)

.PHONY: bench-fleet
bench-fleet: bin/bench bin/agent-fleet ## two thousand agents with five thousand accounts at three bridges (ARGS="-agents 200 -accounts 500")
	@bin/bench fleet $(ARGS)

.PHONY: bench-failover
bench-failover: bin/bench-failover bin/agent-fleet ## three bridges and 500 agents when parts of them go away (ARGS="-run kill -agents 100"; an hour, bin/bench-failover -h)
	@bin/bench-failover $(ARGS)

.PHONY: generate
generate: bin/prepare ## regenerate proto/gen
	@tools=$$(bin/prepare path tools); PATH="$$tools:$$PATH" proto/generate

.PHONY: record
record: bin/prepare ## record release VERSION= for the compatibility tests, from HEAD or from COMMIT=
	@tools=$$(bin/prepare path tools); PATH="$$tools:$$PATH" integration/compat/record $(VERSION)

.PHONY: clean
clean: ## remove what was built in the tree (the cache outside it stays)
	rm -rf bin plugin-descriptor/target
