# `make help` lists the targets.

GO ?= go

# All targets compile with the flags of a release, so that they share Go's build
# cache, also between checkouts. Omitting DWARF data, and collecting garbage less often
# in the compiler and linker, saves about a third of their CPU time.
TOOL_ENV    := env GOGC=400 GOMEMLIMIT=2GiB
BUILD_FLAGS := -trimpath -gcflags=all=-dwarf=false -ldflags=-w '-toolexec=$(TOOL_ENV)'
export CGO_ENABLED := 0
export GOFLAGS     := $(BUILD_FLAGS) $(filter-out $(BUILD_FLAGS),$(shell $(GO) env GOFLAGS))

# The release number, and in a Git checkout the commit: 0.3.0+912.g0123abc.
COMMIT   = $(shell n=$$(git rev-list --count HEAD 2>/dev/null) && echo +$$n.g$$(git describe --always --exclude '*' --dirty=.dirty))
VERSION ?= $(shell cat cmd/node/internal/cli/command/VERSION)$(COMMIT)

# Time limit of one package's tests, packages tested at a time, time of each fuzz
# target, and repetitions of `make race`. Most tests wait for something, so more of
# them run at a time than there are processors.
TIMEOUT  ?= 30m
PACKAGES ?= $(shell echo $$((2 * $$(getconf _NPROCESSORS_ONLN))))
FUZZTIME ?= 60s
COUNT    ?= 5

# TESTFLAGS adds flags of go test, such as -count=1 to bypass the test cache.
TEST = $(GO) test -vet=off -p $(PACKAGES) -parallel 8 -timeout $(TIMEOUT) $(TESTFLAGS)

# The race detector needs cgo; binaries that the tests build do not. The third-party
# SQLite and Lua engines of the emulators are not instrumented, because that would take
# much of the CPU time. Intrinsics are off so that the detector still sees their
# atomic operations: otherwise generic code that they share would report false races.
UNINSTRUMENTED := -dwarf=false -race=false -d=checkptr=0,ssa/intrinsics/off
RACE_TEST = CGO_ENABLED=1 $(TEST) -race -shuffle=on \
	-gcflags='modernc.org/...=$(UNINSTRUMENTED)' -gcflags='github.com/yuin/gopher-lua/...=$(UNINSTRUMENTED)' \
	-exec 'env CGO_ENABLED=0 GORACE=atexit_sleep_ms=0'

# `make program` and `make drivers` run these tests.
SEPARATE := ^Test(Drivers|Program)

# The product, without benchmarks and deployment files.
PRODUCT := . ./actors/... ./cmd/... ./configs/... ./gossip/... ./internal/... ./limits/... ./sandbox/... ./tds/...

# The packages of the sluice binary on a system, as directories.
PORTED = $(shell GOOS=$(1) $(GO) list -deps -f '{{with .Module}}{{if .Main}}{{$$.Dir}}{{end}}{{end}}' ./cmd/node/sluice)

# Packages whose tests give the race detector nothing to find.
SEQUENTIAL := . ./actors/prepared ./actors/statement ./cmd/node/internal/cli/connstring ./configs ./docker \
	./internal/pooling/readiness ./scripts/plot ./scripts/stats ./tds

# Packages that run both ways. Without the race detector, sessions use other system
# calls, and the simulations of buckets, pauses, stored code and limits are ten times as long.
BOTH_WAYS := ./actors/bucket ./actors/session ./cmd/node/internal/cluster/pause ./internal/pooling/storedcode ./limits ./limits/redisledger

# These variants of the leak oracle run without the race detector, which makes them several times as
# long. It still sees the oracle, its faults and restarts, and the ordinary day.
LONG_ORACLE_TESTS := ^TestLeakOracle(WithIdentities|WithAutocommitOff|WithTDS71|AcrossDatabases|OnOneServer)$$|^TestReadOnlyTransactionsInAScarcePool$$

CONCURRENT = $(filter-out $(shell $(GO) list $(SEQUENTIAL) ./scripts/lint),$(shell $(GO) list ./...))

# Simulated schedules of five minutes; real schedules, and their time for faults.
SEEDS     ?= 2000
DAYS      ?= 200
SCHEDULES ?= 5
DURATION  ?= 20s
PARALLEL  ?= 1

LINT_VERSION := v2.15.0
LINT         := bin/golangci-lint-$(LINT_VERSION)
VULN_VERSION := v1.11.0

# The releases whose exported Go API must keep working: 0.2.0, 0.3.1, 0.5.0, 0.7.1, 0.9.1, 0.11.3 and, last, the latest.
API_BASE := 5a2b439df027839a3ad2f2b092953859a708e69a e3a55b9de034f5725cde9fcc030b1c026ba56cd7 04727efe0b5befc1afc30cffd8312d0693a1b2d9 \
	9ac0cd30db020cf381aef873f062fda5dfe78dd1 1fabe19b572f079a093a2ade32d46740d044b08a 04a395e69987ad6673a0f19ff979d3fd08a36e7f \
	ae7d5c185da0d66f78fabbc9e7c217aade853048

# The releases between those, for `make releases`.
API_INTERIM := 16aa93e980386686dd6e3e16b0e408a6fc4c1e54 e641f30f8831bf67a972e934c1cf57ad296bcf57 d8220c5be8455038425572bc2bbc103b80d5941a \
	09fb40caed05aa489c5072f9a794eab44a442d19 395422e6fcefced226353923c7ba898a036c0526 9843c0045883ed33122258ec3855a5458a3a4e1b \
	7d4ec8c3b70c49ae2c2a6f70b53a7b569faa6cc0 8e584432ca1a8791868e8ff4dfd907c823e38678 c9476b66b1a04cc85f3a51dda40b0185a9f4120f \
	5ee5e76531df065aebff5d09baf350885f759ad3

.DEFAULT_GOAL := help
.PHONY: help build generate demo test test-full test-race test-norace program program-race program-rigs program-older program-load prebuild releases race lint linter lint-ports typecheck apidiff apidiff-latest apidiff-older vuln fuzz sim chaos scenarios leak day atomicity bench pooling mission tenants tenants-full overload failover upgrades drivers external sqlserver pins stack-up stack-down dist clean

##@ Start here

demo: ## pool 1,000 clients in front of an emulated server
	$(GO) build -ldflags "-w -X main.version=$(VERSION)" -o bin/sluice ./cmd/node
	bin/sluice demo --pooling transaction --clients 1000

test: ## test every feature, in a few minutes
	$(TEST) -short -skip '$(SEPARATE)' $(PRODUCT)

build: ## build bin/sluice and bin/loadgen
	$(GO) build -ldflags "-w -X main.version=$(VERSION)" -o bin/sluice ./cmd/node
	$(GO) build -o bin/loadgen ./cmd/loadgen

##@ Checks that CI runs

test-full: test-race test-norace ## run the tests at full length, shuffled, with the race detector (needs a C compiler)

# The race detector makes packages CPU-bound, so each gets a processor. More tests at a
# time would only delay their nodes past the time limits of lookups and logins.
test-race:
	$(RACE_TEST) -p $$(getconf _NPROCESSORS_ONLN) -parallel 5 -skip '$(SEPARATE)|$(LONG_ORACLE_TESTS)' $(CONCURRENT)

# Redis failovers take as long without the race detector, so they run only with it.
test-norace:
	$(TEST) -shuffle=on -skip Failover $(BOTH_WAYS)
	$(TEST) -shuffle=on -run '$(LONG_ORACLE_TESTS)' ./cmd/node/internal/testing/leak
	$(TEST) -shuffle=on -skip '$(SEPARATE)' $(SEQUENTIAL)
	cd scripts/dist && $(TEST) -shuffle=on .

PROGRAM_TESTS = $(sort $(dir $(shell grep -rl --include='*_test.go' --exclude-dir=bin --exclude-dir=node_modules '^func TestProgram' .)))

# The rigs run their nodes as separate binaries, in which the race detector would see nothing.
RIG_TESTS = $(filter ./docker/% ./scripts/%,$(PROGRAM_TESTS))

# The packages whose tests put a node or a fleet under load, and judge the outcome.
NODE_LOAD_TESTS  := ./cmd/node/internal/node/
FLEET_LOAD_TESTS := $(foreach name,bench chaos drivers failover mission overload scenarios tenants,./scripts/$(name)/)

PROGRAM := -parallel 2 -run '^TestProgram' -skip 'EarlierRelease/^older_'

program: program-race program-rigs program-older program-load ## test the binary with Redis, HAProxy and Prometheus, and inject faults

# These two parts mostly wait, so CI runs them side by side. Both include the latest release.
program-race:
	$(RACE_TEST) -p 1 $(PROGRAM) $(filter-out $(RIG_TESTS) $(NODE_LOAD_TESTS),$(PROGRAM_TESTS))

program-rigs:
	$(TEST) -shuffle=on -p 1 $(PROGRAM) $(filter-out $(FLEET_LOAD_TESTS),$(RIG_TESTS))

# With older releases, the race detector would see only the code that the latest one uses too.
program-older:
	$(TEST) -shuffle=on -p 2 -parallel 3 -run '^TestProgram.*EarlierRelease/^older_' ./cmd/node/internal/cli/command ./scripts/rig

# Load tests run one package at a time.
program-load:
	$(RACE_TEST) -p 1 $(PROGRAM) $(NODE_LOAD_TESTS)
	$(TEST) -shuffle=on -p 1 $(PROGRAM) $(FLEET_LOAD_TESTS)

# prebuild fills Go's build cache with what the tests of `make program` would build while they run.
prebuild: $(API_BASE:%=bin/.api-%)
	$(GO) run -C scripts/dist -exec true .
	$(GO) build -C docker/kubernetes/strict -o /dev/null .
	GOOS=windows GOARCH=amd64 $(GO) build -o /dev/null ./cmd/node/sluice
	for release in $^; do $(GO) run -C $$release -exec true ./cmd/node || exit 1; done

# unchanged-CHECK prints whether CI may skip a check.
unchanged-%:
	@$(GO) run ./scripts/unchanged $*

# The longest of these tests use a connection or two at a time, which gives the race
# detector little to find.
LONG_DRIVER_TESTS := ^TestDrivers(SeeNoDifference|DoNotPin|InSeparateProcesses)

drivers: ## compare real SQL Server drivers through a node and directly
	$(TEST) -shuffle=on -parallel 4 -timeout 60m -run '$(LONG_DRIVER_TESTS)' ./cmd/node/internal/cli/command
	$(RACE_TEST) -parallel 3 -run '^TestDrivers' -skip '$(LONG_DRIVER_TESTS)' ./cmd/node/internal/cli/command

# ./... does not include nested modules.
lint: $(LINT) ## run golangci-lint with go vet, and check comments and links
	$(LINT) run ./...
	cd scripts/apidiff && $(CURDIR)/$(LINT) run
	cd scripts/dist && $(CURDIR)/$(LINT) run
	cd docker/kubernetes/strict && $(CURDIR)/$(LINT) run
	$(TEST) -count=1 ./scripts/lint

# The tests need Linux, and some declarations are used only there.
lint-ports: $(LINT) ## run the same linters, with go vet, on the Windows and macOS builds
	@echo lint windows; GOOS=windows GOARCH=amd64 $(LINT) run --tests=false --disable unused $(call PORTED,windows)
	@echo lint darwin; GOOS=darwin GOARCH=arm64 $(LINT) run --tests=false --disable unused $(call PORTED,darwin)

typecheck: ## check the typed Python and JavaScript files; needs mypy, and npm ci in scripts/drivers/tedious
	cd scripts/drivers && MYPYPATH=pylib mypy --strict --allow-untyped-calls --ignore-missing-imports --follow-imports=silent --cache-dir=/dev/null odbc/odbctrips.py odbc/odbcreaders.py odbc/odbccatalog.py pylib/readers.py pylib/lines.py pylib/outage.py
	cd scripts/drivers && MYPYPATH=pylib mypy --strict --allow-untyped-calls --ignore-missing-imports --follow-imports=silent --cache-dir=/dev/null freetds/ftreaders.py
	mypy --strict --ignore-missing-imports --cache-dir=/dev/null internal/testing/realmtest/gss.py scripts/mission/recordings/program.py
	cd scripts/drivers/tedious && node_modules/.bin/tsc --noEmit --strict --allowJs --checkJs --skipLibCheck --module node16 --target es2022 trips.js
	scripts/drivers/tedious/node_modules/.bin/tsc --noEmit --strict --allowJs --skipLibCheck --target es2022 --lib es2022,dom cmd/node/internal/admin/web/page/*.js

bin/gotestsum:
	GOBIN=$(CURDIR)/bin $(GO) install gotest.tools/gotestsum@v1.13.0

linter: $(LINT)

$(LINT):
	GOBIN=$(CURDIR)/bin $(GO) install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(LINT_VERSION)
	mv bin/golangci-lint $@

apidiff: apidiff-older apidiff-latest ## check that the exported Go API is compatible with each release

API_LATEST := bin/.api-$(lastword $(API_BASE))
API_OLDER  := $(filter-out $(API_LATEST),$(API_BASE:%=bin/.api-%))

apidiff-latest: bin/apidiff $(API_LATEST)
	bin/apidiff $(API_LATEST) . scripts/apidiff/added.txt

apidiff-older: bin/apidiff $(API_OLDER)
	for base in $(API_OLDER); do bin/apidiff $$base . || exit 1; done

bin/apidiff: $(wildcard scripts/apidiff/*)
	$(GO) test -C scripts/apidiff .
	$(GO) build -C scripts/apidiff -o $(CURDIR)/$@ .

# The leading dot hides this copy of the sources from tests that walk the repository.
bin/.api-%: | bin
	@git cat-file -e '$*^{commit}' || { \
		echo "make apidiff needs commit $*: use a full clone, or run git fetch --unshallow" >&2; exit 1; }
	rm -rf $@.part
	git archive --prefix=$@.part/ -o $@.tar $*
	tar -xf $@.tar
	rm $@.tar
	mv $@.part $@

# The database is at vuln.go.dev, or at a copy: VULNDB=https://... or file:///...
vuln: | bin ## look for known vulnerabilities in what the code calls (needs vuln.go.dev)
	GOBIN=$(CURDIR)/bin $(GO) install golang.org/x/vuln/cmd/govulncheck@$(VULN_VERSION)
	for module in . scripts/apidiff scripts/dist docker/kubernetes/strict; do \
		(cd $$module && $(CURDIR)/bin/govulncheck $(if $(VULNDB),-db $(VULNDB)) ./...) || exit 1; \
	done

##@ Longer tests

race: ## run all tests COUNT times, to find rare races
	$(RACE_TEST) -count=$(COUNT) -timeout 0 ./...

# go test -list prints the targets of a package and then a line "ok <package>".
# Go fuzzes one target at a time.
fuzz: ## run every fuzz target for FUZZTIME each
	@set -e; \
	$(GO) test -list '^Fuzz' ./... > bin/.fuzz-targets || { cat bin/.fuzz-targets; exit 1; }; \
	awk '/^Fuzz/ { t[n++] = $$1 } /^(ok|\?)/ { for (i = 0; i < n; i++) print $$2, t[i]; n = 0 }' bin/.fuzz-targets | \
	while read -r package target; do \
		echo "== $$package $$target"; \
		$(GO) test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1s "$$package" < /dev/null; \
	done

fuzz: | bin
bin:
	mkdir -p $@

sim: ## simulate SEEDS schedules of faults of the slot protocol
	$(GO) test -count=1 -timeout 0 -run TestSimulation -v ./limits -sim.seeds=$(SEEDS)

releases: ## test upgrades, mixed fleets and the Go API with the interim releases too
	SLUICE_TEST_ALL_RELEASES=1 $(TEST) -p 1 -parallel 2 -timeout 60m -run '^TestProgram.*EarlierRelease' ./cmd/node/internal/cli/command ./scripts/rig
	$(MAKE) apidiff API_BASE='$(API_INTERIM) $(API_BASE)'

leak: ## compare a million pooled responses with those of a private connection
	scripts/leak/run.sh

day: ## compare responses during DAYS schedules of restores, migrations and restarts, starting at SEED
	$(GO) test -count=1 -timeout 0 -parallel 16 -run '^TestOrdinaryDay$$' -v ./cmd/node/internal/testing/leak -day.seeds=$(DAYS) -day.seed=$(or $(SEED),1) $(DAYFLAGS)

atomicity: ## check that commits store whole transactions, for SEEDS programs starting at SEED; BINARY tests another build, LIMIT=5m with its longest waits
	$(GO) test -count=1 -timeout 0 -parallel 4 -v ./scripts/internal/atomicity -atomicity.seeds=$(SEEDS) -atomicity.seed=$(or $(SEED),1) -atomicity.sluice=$(abspath $(BINARY)) -atomicity.limit=$(or $(LIMIT),0)

chaos: ## run SCHEDULES random schedules, DURATION each and PARALLEL at a time, of faults against real processes
	scripts/chaos/run.sh --schedules $(SCHEDULES) --duration $(DURATION) --parallel $(PARALLEL)

external: ## run the leak oracle, the test of whole transactions and the driver suites against the server in SLUICE_TEST_SERVER
	GO=$(GO) scripts/drivers/external.sh

# Not `go run`, which does not pass SIGTERM on: the container would be left behind.
sqlserver: ## test against SQL Server in Docker and write a report to bin (ACCEPT_EULA=Y)
	@$(GO) build -o bin/sqlserver ./scripts/sqlserver
	@GO=$(GO) exec bin/sqlserver --version "$(VERSION)"

##@ Benchmarks

mission: ## serve 2,500 tenants on 50 connections and write docs/results/mission.md; ONLY=all-guide, all-legacy, all-day, all-thin, all-realistic or all-simple rewrites that part
	$(GO) run ./scripts/mission --document docs/results/mission.md --details scripts/mission/results.md$(if $(ONLY), --only $(ONLY))

bench: ## compare with a direct connection, HAProxy and PgBouncer, a local grant with a call to Redis, and count those calls
	scripts/bench/run.sh
	scripts/bench/run.sh peer
	scripts/bench/run.sh trips
	scripts/bench/run.sh roundtrip
	scripts/bench/run.sh storm
	scripts/bench/run.sh walk
	$(GO) test -run '^$$' -bench 'GrantLocalSlot|Sync1Bucket' -benchtime 2s ./actors/bucket ./limits/redisledger
	$(GO) test -run '^$$' -bench FleetAcquire -benchtime 10s ./cmd/node/internal/cli/command

pooling: ## measure transaction pooling and write docs/results/pooling.md
	scripts/bench/pooling.sh

tenants: ## move 300 of 300,000 tenants while 30,000 clients write, and write docs/results/tenants.md
	$(GO) run ./scripts/tenants --document docs/results/tenants.md

tenants-full: ## the same with 300,000 connected clients on 16 nodes, one of which is upgraded, and write docs/results/tenants-full.md
	$(GO) run ./scripts/tenants --nodes 16 --clients 300000 --writers 4000 --interval 20s --moves 250 --move-clients 16 \
		--upgrade --timer-slack 2ms --time-limit 20m --document docs/results/tenants-full.md $(TENANTSFLAGS)

overload: ## offer a fleet up to five times its capacity and write docs/results/overload.md
	$(GO) run ./scripts/overload --document docs/results/overload.md

failover: ## time server failovers, directly and through a node, and write docs/results/failover.md
	$(GO) run ./scripts/failover --document docs/results/failover.md

upgrades: ## upgrade a node three times under 15,000 clients, and write docs/results/upgrades.md
	$(GO) run ./scripts/upgrades --document docs/results/upgrades.md

scenarios: ## run the nine scenarios in their short form and write docs/results/scenarios.md
	scripts/scenarios/run.sh all --short

pins: ## count the pins that each driver causes and write docs/results/pins.md
	scripts/drivers/pins.sh

##@ Packaging and maintenance

dist: ## build packages and archives in bin/dist; PLATFORMS=linux/amd64 selects one
	$(GO) run -C scripts/dist . --version "$(VERSION)" $(if $(PLATFORMS),--targets "$(PLATFORMS)")

stack-up: ## start 3 nodes, 3 SQL Servers, Redis, HAProxy and Grafana in Docker (ACCEPT_EULA=Y)
	VERSION=$(VERSION) docker/stack.sh up

stack-down: ## stop those containers and keep their data
	docker/stack.sh down

generate: ## write the references of configuration and waits, the manual page, the chart's schema, the results' conclusions, the README's figures and, with helm, docker/kubernetes
	$(GO) generate ./configs ./cmd/node/internal/cli/command ./docker ./internal/wait
	$(TEST) -count=1 ./scripts/lint -run 'TestReadmeQuotesTheResults|TestResultsBeginWithTheirConclusion' -update

clean: ## remove what was built
	rm -rf bin

help: ## list the targets
	@awk -F ':.*## ' '/^##@ / { printf "%s%s\n", n++ ? "\n" : "", substr($$0, 5) } \
		/^[a-z-]+:.*## / { printf "  %-11s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)
