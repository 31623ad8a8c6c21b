#!/usr/bin/env bash
# Compares what many clients see through few shared backends with what each
# sees alone, for a million answers; see README.md.
#
#   run.sh                                  the million, then a fifth of it with faults, a fifth while nodes are replaced, and a fifth with a blind analyzer
#   STATEMENTS=100000 SEED=7 run.sh         fewer, of another seed
#   run.sh -leak.skip=bulk,vanish           flags of the test are passed on
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

go=${GO:-go}
statements=${STATEMENTS:-1000000}
seed=${SEED:-1}
clients=${CLIENTS:-200}
backends=${BACKENDS:-8}
faults=${FAULTS:-100}      # one after this number of answers
restarts=${RESTARTS:-2000} # of a node, likewise
bin=$PWD/bin/sluice-leak.test
"$go" test -trimpath -c -o "$bin" ./cmd/node/testing/leak
cd cmd/node/testing/leak # where the test finds its files
ulimit -Sn "$(ulimit -Hn)"
export GOGC=${GOGC:-400} # the emulator allocates much and keeps little

# Without -race, which CI has: the point here is how much is compared.
leak() {
	"$bin" -test.run '^TestLeakOracle$' -test.v -test.timeout 0 \
		-leak.clients="$clients" -leak.backends="$backends" -leak.seed="$seed" "$@"
}
leak -leak.statements="$statements" "$@"
leak -leak.statements=$((statements / 5)) -leak.faults="$faults" "$@"
leak -leak.statements=$((statements / 5)) -leak.restarts="$restarts" "$@"
# The last -test.run applies. Each client has a database and a lock that all others look for.
leak -test.run '^TestLeakOracleWithBlindAnalyzer$' -leak.statements=$((statements / 5)) -leak.clients=$((clients < 40 ? clients : 40)) "$@"
# These clients pause in their transactions, so fewer answers are compared.
leak -test.run '^TestLeakOracleWithAutocommitOff$' -leak.statements=$((statements / 50)) "$@"
leak -test.run '^TestSavedTablesOracle$' -tables.seed="$seed" -tables.seeds=$((statements / 5000 + 1)) "$@"
