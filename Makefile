# `make help` lists the main targets, and `make targets` all of them.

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
VERSION ?= $(shell cat cmd/node/cli/command/VERSION)$(COMMIT)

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

# except lists the module's packages that its argument does not match. Targets that select packages
# come in pairs, one of which uses it, so that a new package belongs to one of them.
except = $(filter-out $(shell $(GO) list $(1)),$(shell $(GO) list ./...))

# `make test` leaves these to `make test-rest`: packages whose tests start many whole nodes, and what
# is not the product. Package command stays, and runs the demo through a node.
REST := $(addprefix ./cmd/node/,node testing/blocked testing/brief testing/churn testing/leak testing/mishap cli/verify cli/admincmd) \
	./cluster/fleet ./cluster/availability ./admin/console ./admin/telemetry ./admin/web \
	./docker/... ./scripts/...

# The packages of the sluice binary on a system, as directories.
PORTED = $(shell GOOS=$(1) $(GO) list -deps -f '{{with .Module}}{{if .Main}}{{$$.Dir}}{{end}}{{end}}' ./cmd/node/sluice)

# The layers above the actors. Many of their tests start whole nodes.
UPPER_LAYERS := ./cmd/... ./admin/... ./cluster/... ./routing/...

# Packages whose tests give the race detector nothing to find.
SEQUENTIAL := . ./analysis/prepared ./analysis/statement ./cmd/node/cli/connstring ./configs ./docker ./docker/internal/tests \
	./observation/readiness ./scripts/plot ./scripts/stats ./tds

# Packages that run both ways. Without the race detector, sessions use other system
# calls, and the simulations of buckets, pauses, stored code and limits are ten times as long.
# The churn test measures memory only without it.
BOTH_WAYS := ./actors/bucket ./actors/session ./cluster/pause ./cmd/node/testing/churn ./analysis/storedcode ./limits ./limits/redisledger

# These variants of the leak oracle run without the race detector, which makes them several times as
# long. It still sees the oracle, its faults and restarts, and the ordinary day.
LONG_ORACLE_TESTS := ^TestLeakOracle(WithIdentities|WithAutocommitOff|WithTDS71|AcrossDatabases|OnOneServer)$$|^TestReadOnlyTransactionsInAScarcePool$$

# The race detector makes packages CPU-bound, so each gets a processor. More tests at a
# time would only delay their nodes past the time limits of lookups and logins.
RACE_LIMITS = -p $$(getconf _NPROCESSORS_ONLN) -parallel 5

# With the race detector, package node alone needs over 20 minutes of one processor.
test-race-short test-race-node: TIMEOUT = 60m

# Simulated schedules of five minutes; real schedules, and their time for faults.
SEEDS     ?= 2000
DAYS      ?= 200
ROUNDS    ?= 50
SCHEDULES ?= 5
DURATION  ?= 20s
PARALLEL  ?= 1

LINT_VERSION := v2.15.0
LINT         := bin/golangci-lint-$(LINT_VERSION)
VULN_VERSION := v1.11.0

# files_with and packages_with list the test files that match a regular expression, and their directories.
files_with    = $(shell grep -rlE --include='*_test.go' --exclude-dir=bin --exclude-dir=node_modules '$(1)' .)
packages_with = $(sort $(dir $(call files_with,$(1))))

# The stages of `make release-check`. scripts/lint checks that they run every test at its full length.
RELEASE_STAGES := test-race-core test-race-node test-norace drivers program-race program-rigs program-load lint-ports

.DEFAULT_GOAL := help
.PHONY: help targets build generate demo test lint release-check $(RELEASE_STAGES) \
	lint-quick linter typecheck test-rest test-privileged test-browser test-race-short program-main drivers-main \
	test-full test-race program vuln race fuzz sim chaos leak day atomicity mishaps differential external sqlserver \
	scenarios bench pooling mission tenants tenants-full overload overload-pools failover upgrades prediction pins stack-up stack-down dist clean

##@ Start here

demo: ## pool 1,000 clients in front of an emulated server
	$(GO) build -ldflags "-w -X main.version=$(VERSION)" -o bin/sluice ./cmd/node
	bin/sluice demo --pooling transaction --clients 1000

test: ## run the short tests, including pooling through a real node; .ci/run is the whole check of a change
	@$(TEST) -short -skip '$(SEPARATE)' $(call except,$(REST))

# ./... does not include nested modules.
lint: lint-quick ## check formatting, comments and links, and run golangci-lint with go vet
	$(LINT) run ./...
	cd scripts/dist && $(CURDIR)/$(LINT) run
	cd docker/kubernetes/strict && $(CURDIR)/$(LINT) run

build: ## build bin/sluice and bin/loadgen
	$(GO) build -ldflags "-w -X main.version=$(VERSION)" -o bin/sluice ./cmd/node
	$(GO) build -o bin/loadgen ./cmd/loadgen

generate: ## write the generated references, manual page, chart schema and figures; with helm, also docker/kubernetes
	$(GO) generate ./configs ./admin/telemetry ./cmd/node/cli/command ./docker/internal/tests ./internal/wait
	$(TEST) -count=1 ./scripts/lint -run 'TestReadmeQuotesTheResults|TestResultsBeginWithTheirConclusion' -update

release-check: $(RELEASE_STAGES) ## run every test at its full length

targets: ## list all targets
	@$(call list_targets,100)

##@ Stages of .ci/run

lint-quick: $(LINT) ## check formatting, comments, links, and that every test belongs to a level
	$(LINT) fmt --diff
	$(TEST) -count=1 ./scripts/lint

test-rest: ## run the short tests that make test leaves out
	$(TEST) -short -skip '$(SEPARATE)' $(filter-out %/scripts/lint,$(shell $(GO) list $(REST)))

# The tests that call package testcap, as alternatives of a regular expression.
PRIVILEGED_FILES = $(call files_with,testcap\.)
PRIVILEGED_TESTS = $(shell awk -F '[ \050]' '/^func / { name = $$2 } /^\t+testcap\./ { printf "%s%s", n++ ? "|" : "", name }' $(PRIVILEGED_FILES))

test-privileged: ## run the short tests that need capabilities, and fail without those (run it as root)
	TESTCAP_REQUIRED=1 $(TEST) -short -count=1 -run '^($(PRIVILEGED_TESTS))$$' -skip '$(SEPARATE)' $(sort $(dir $(PRIVILEGED_FILES)))

test-browser: ## test the status page in Chromium
	$(TEST) -parallel 2 -run '^TestPage|InABrowser$$' ./admin/web

test-race-short: ## run the short tests of the concurrent core with the race detector (needs a C compiler)
	$(RACE_TEST) $(RACE_LIMITS) -short -skip '$(SEPARATE)' ./cmd/node/node \
		$(filter-out $(shell $(GO) list $(SEQUENTIAL)),$(shell $(GO) list ./actors/... ./backend/... ./observation/workload ./internal/netio/... ./limits/... ./gossip/...))

MAIN_PROGRAMS := StoresWholeTransactions|KeepsItsBudgets|FollowsTheAWSGuide|FollowsThePilot|ServesRecommendedSetup|KeepsItsLimit|PassesItsClientsThroughUpgrades|PassesSavedTablesThroughUpgrades

program-main: ## test the binary: whole transactions, the AWS guide's setup, the limit, upgrades and the latest release
	$(TEST) -shuffle=on -p 2 -parallel 3 -run '^TestProgram($(MAIN_PROGRAMS))$$|^TestProgram.*EarlierRelease' \
		$(call packages_with,^func TestProgram($(MAIN_PROGRAMS)|.*EarlierRelease))

drivers-main: ## compare FreeTDS, ODBC and jTDS through a node and directly
	$(TEST) -shuffle=on -parallel 4 -run '^TestDrivers/^(freetds|odbc|jtds)$$' ./cmd/node/cli/command

typecheck: ## check the typed Python and JavaScript files; needs mypy, and npm ci in scripts/drivers/tedious
	cd scripts/drivers && MYPYPATH=pylib mypy --strict --allow-untyped-calls --ignore-missing-imports --follow-imports=silent --cache-dir=/dev/null odbc/odbctrips.py odbc/odbcreaders.py odbc/odbccatalog.py odbc/odbctables.py pylib/readers.py pylib/lines.py pylib/outage.py pylib/stall.py
	cd scripts/drivers && MYPYPATH=pylib mypy --strict --allow-untyped-calls --ignore-missing-imports --follow-imports=silent --cache-dir=/dev/null freetds/ftreaders.py
	mypy --strict --ignore-missing-imports --cache-dir=/dev/null internal/testing/realmtest/gss.py scripts/mission/recordings/program.py scripts/drivers/djangoworkers/writers.py
	cd scripts/drivers/tedious && node_modules/.bin/tsc --noEmit --strict --allowJs --checkJs --skipLibCheck --module node16 --target es2022 trips.js writers.js
	cd scripts/drivers/tedious && node_modules/.bin/tsc --noEmit --strict --allowJs --skipLibCheck --module node16 --target es2022 --typeRoots node_modules/@types stall.js ../mssql/stall.js
	scripts/drivers/tedious/node_modules/.bin/tsc --noEmit --strict --allowJs --skipLibCheck --target es2022 --lib es2022,dom admin/web/page/*.js

##@ Stages of make release-check

test-race-core: ## run the concurrent packages up to the actors at full length, with the race detector (needs a C compiler)
	$(RACE_TEST) $(RACE_LIMITS) -skip '$(SEPARATE)' $(call except,$(UPPER_LAYERS) ./scripts/lint $(SEQUENTIAL))

test-race-node: ## the same for the layers above the actors
	$(RACE_TEST) $(RACE_LIMITS) -skip '$(SEPARATE)|$(LONG_ORACLE_TESTS)' $(filter-out $(shell $(GO) list $(SEQUENTIAL)),$(shell $(GO) list $(UPPER_LAYERS)))

# Redis failovers take as long without the race detector, so they run only with it.
test-norace: ## run sequential packages and long simulations at full length
	$(TEST) -shuffle=on -skip Failover $(BOTH_WAYS)
	$(TEST) -shuffle=on -run '$(LONG_ORACLE_TESTS)' ./cmd/node/testing/leak
	$(TEST) -shuffle=on -skip '$(SEPARATE)' $(SEQUENTIAL)
	cd scripts/dist && $(TEST) -shuffle=on .

# The longest of these tests use a connection or two at a time, which gives the race
# detector little to find.
LONG_DRIVER_TESTS := ^TestDrivers(SeeNoDifference|DoNotPin|InSeparateProcesses)

drivers: ## compare all real SQL Server drivers through a node and directly
	$(TEST) -shuffle=on -parallel 4 -timeout 60m -run '$(LONG_DRIVER_TESTS)' ./cmd/node/cli/command
	$(RACE_TEST) -parallel 3 -run '^TestDrivers' -skip '$(LONG_DRIVER_TESTS)' ./cmd/node/cli/command

PROGRAM_TESTS = $(call packages_with,^func TestProgram)

# The rigs run their nodes as separate binaries, in which the race detector would see nothing.
RIG_TESTS = $(filter ./docker/% ./scripts/%,$(PROGRAM_TESTS))

# The packages whose tests put a node or a fleet under load, and judge the outcome.
NODE_LOAD_TESTS  := ./cmd/node/node/
FLEET_LOAD_TESTS := $(foreach name,bench chaos drivers failover mission overload overload/pools scenarios tenants,./scripts/$(name)/)

PROGRAM := -parallel 2 -run '^TestProgram'

program-race: ## test upgrades and signals of the binary, with the race detector
	$(RACE_TEST) -p 1 $(PROGRAM) $(filter-out $(RIG_TESTS) $(NODE_LOAD_TESTS),$(PROGRAM_TESTS))

program-rigs: ## test packages, Kubernetes, Kerberos, Wine and a fleet with the latest release
	$(TEST) -shuffle=on -p 1 $(PROGRAM) $(filter-out $(FLEET_LOAD_TESTS),$(RIG_TESTS))

program-load: ## run the load tests, with chaos and failovers, one package at a time
	$(RACE_TEST) -p 1 $(PROGRAM) $(NODE_LOAD_TESTS)
	$(TEST) -shuffle=on -p 1 $(PROGRAM) $(FLEET_LOAD_TESTS)

# The tests need Linux, and some declarations are used only there.
lint-ports: $(LINT) ## run the same linters, with go vet, on the Windows and macOS builds
	@echo lint windows; GOOS=windows GOARCH=amd64 $(LINT) run --tests=false --disable unused $(call PORTED,windows)
	@echo lint darwin; GOOS=darwin GOARCH=arm64 $(LINT) run --tests=false --disable unused $(call PORTED,darwin)

bin/gotestsum:
	GOBIN=$(CURDIR)/bin $(GO) install gotest.tools/gotestsum@v1.13.0

linter: $(LINT)

$(LINT):
	GOBIN=$(CURDIR)/bin $(GO) install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(LINT_VERSION)
	mv bin/golangci-lint $@

##@ Groups of stages, and longer runs

test-full: test-race test-norace ## the three stages that run package tests at full length
test-race: test-race-core test-race-node
program: program-race program-rigs program-load ## the three stages that test the binary

# The database is at vuln.go.dev, or at a copy: VULNDB=https://... or file:///...
vuln: | bin ## look for known vulnerabilities in what the code calls (needs vuln.go.dev)
	GOBIN=$(CURDIR)/bin $(GO) install golang.org/x/vuln/cmd/govulncheck@$(VULN_VERSION)
	for module in . scripts/dist docker/kubernetes/strict; do \
		(cd $$module && $(CURDIR)/bin/govulncheck $(if $(VULNDB),-db $(VULNDB)) ./...) || exit 1; \
	done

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

leak: ## compare a million pooled responses with those of a private connection
	scripts/leak/run.sh

day: ## compare responses during DAYS schedules of restores, migrations and restarts, starting at SEED
	$(GO) test -count=1 -timeout 0 -parallel 16 -run '^TestOrdinaryDay$$' -v ./cmd/node/testing/leak -day.seeds=$(DAYS) -day.seed=$(or $(SEED),1) $(DAYFLAGS)

atomicity: ## check that commits store whole transactions, for SEEDS programs starting at SEED; BINARY tests another build, LIMIT=5m with its longest waits
	$(GO) test -count=1 -timeout 0 -parallel 4 -v ./scripts/internal/atomicity -atomicity.seeds=$(SEEDS) -atomicity.seed=$(or $(SEED),1) -atomicity.sluice=$(abspath $(BINARY)) -atomicity.limit=$(or $(LIMIT),0)

mishaps: ## cross mishaps of the server with habits of programs, for ROUNDS seeds starting at SEED
	$(GO) test -count=1 -timeout 0 -run '^TestMishapsAndHabits$$' ./cmd/node/testing/mishap -mishap.seeds=$(ROUNDS) -mishap.seed=$(or $(SEED),1)

differential: ## compare programs through a node and directly, for SEEDS seeds, and ROUNDS with lock queues, starting at SEED
	$(GO) test -count=1 -timeout 0 -run '^Test(OrdinaryPrograms|LockQueues)$$' -v ./cmd/node/testing/mishap -ordinary.seeds=$(SEEDS) -locks.seeds=$(ROUNDS) -mishap.seed=$(or $(SEED),1)

chaos: ## run SCHEDULES random schedules, DURATION each and PARALLEL at a time, of faults against real processes
	scripts/chaos/run.sh --schedules $(SCHEDULES) --duration $(DURATION) --parallel $(PARALLEL)

external: ## run the leak oracle, the tests of whole transactions and saved tables, and the driver suites against the server in SLUICE_TEST_SERVER
	GO=$(GO) scripts/drivers/external.sh

# Not `go run`, which does not pass SIGTERM on: the container would be left behind.
sqlserver: ## test against SQL Server in Docker and write a report to bin (ACCEPT_EULA=Y)
	@$(GO) build -o bin/sqlserver ./scripts/sqlserver
	@GO=$(GO) exec bin/sqlserver --version "$(VERSION)"

##@ Benchmarks

# The workloads of docs/results/mission.md.
ONLY ?= all-guide,all-tables,all-locks,all-day,realistic

mission: ## serve 2,500 tenants on 50 connections and write docs/results/mission.md; ONLY selects workloads, as in ONLY=all-guide
	$(GO) run ./scripts/mission --runs 3 --document docs/results/mission.md$(if $(ONLY), --only $(ONLY))

bench: ## compare with a direct connection, HAProxy and PgBouncer, a local grant with a call to Redis, and count those calls
	scripts/bench/run.sh
	scripts/bench/run.sh peer
	scripts/bench/run.sh trips
	scripts/bench/run.sh roundtrip
	scripts/bench/run.sh storm
	scripts/bench/run.sh walk
	$(GO) test -run '^$$' -bench 'GrantLocalSlot|Sync1Of120Buckets' -benchtime 2s ./actors/bucket ./limits/redisledger
	$(GO) test -run '^$$' -bench FleetAcquire -benchtime 10s ./cmd/node/cli/command

pooling: ## measure transaction pooling and write docs/results/pooling.md
	scripts/bench/pooling.sh

tenants: ## move 300 of 300,000 tenants while 30,000 clients write
	$(GO) run ./scripts/tenants

tenants-full: ## the same with 300,000 connected clients on 16 nodes, one of which is upgraded, and write docs/results/tenants-full.md
	$(GO) run ./scripts/tenants --nodes 16 --clients 300000 --writers 4000 --interval 20s --moves 250 --move-clients 16 \
		--upgrade --timer-slack 2ms --time-limit 20m --document docs/results/tenants-full.md $(TENANTSFLAGS)

overload: ## offer a fleet up to five times its capacity and write docs/results/overload.md
	$(GO) run ./scripts/overload --document docs/results/overload.md

overload-pools: ## compare the writes of five drivers' pools during and after an overload with those through release 0.20.0
	$(GO) run ./scripts/overload/pools $(POOLSFLAGS)

failover: ## time server failovers, directly and through a node, and write docs/results/failover.md
	$(GO) run ./scripts/failover --document docs/results/failover.md

upgrades: ## upgrade a node three times under 15,000 clients, and write docs/results/upgrades.md
	$(GO) run ./scripts/upgrades --document docs/results/upgrades.md

prediction: ## check sluice report --limit against three nodes, and write docs/results/prediction.md
	$(GO) run ./scripts/prediction --document docs/results/prediction.md

scenarios: ## run the nine scenarios in their short form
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

clean: ## remove what was built
	rm -rf bin

# list_targets prints the targets of a number of sections.
list_targets = awk -F ':.*\#\# ' '/^\#\#@ / { if (n == $(1)) exit; printf "%s%s\n", n++ ? "\n" : "", substr($$0, 5) } \
	/^[a-z-]+:.*\#\# / { printf "  %-16s %s\n", $$1, $$2 }' Makefile

help:
	@$(call list_targets,1)
