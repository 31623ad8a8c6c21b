#!/usr/bin/env bash
# Runs the leak oracle, the tests of whole transactions, saved tables and blocked requests, and the driver
# suites against one external server. See "Testing against your own server" in docs/dev/testing.md.
#
#   external.sh                                                       # all
#   external.sh oracle|transactions|tables|blocked|drivers [GO-TEST-FLAG...]
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.." || exit

if [ -z "${SLUICE_TEST_SERVER:-}" ]; then
  cat >&2 <<'END'
SLUICE_TEST_SERVER is not set. Set it to a disposable server and an existing database:
  export SLUICE_TEST_SERVER='tds://USER@HOST:1433/DATABASE'
  read -rs SQLCMDPASSWORD && export SQLCMDPASSWORD
docs/dev/testing.md lists what the tests create on that server.
END
  exit 2
fi

go_test() { "${GO:-go}" test -vet=off -count=1 -timeout 0 -v "$@"; }

oracle() {
  go_test "$@" ./cmd/node/testing/leak -leak.external \
    -leak.statements="${STATEMENTS:-20000}" -leak.seed="${SEED:-1}" -leak.skip="${SKIP:-}"
}

transactions() {
  go_test "$@" ./scripts/internal/atomicity -atomicity.external -atomicity.seeds="${SEEDS:-100}" -atomicity.seed="${SEED:-1}" \
    -atomicity.allow-missing="${ALLOW_INCONCLUSIVE:-0}"
}

tables() {
  go_test "$@" -run '^TestFeatures$' ./backend/savedtables -tables.external
}

blocked() {
  go_test "$@" ./cmd/node/testing/blocked -blocked.external
}

drivers() {
  local suites pattern
  read -ra suites <<<"${SUITES:-}"
  pattern=$(IFS='|' && echo "${suites[*]:-.*}")
  go_test "$@" -run "^TestDrivers/^($pattern)\$" ./cmd/node/cli/command -drivers.external
}

case ${1:-} in
  oracle | transactions | tables | blocked | drivers) "$@" ;;
  '')
    status=0
    oracle || status=1
    transactions || status=1
    tables || status=1
    blocked || status=1
    drivers || status=1
    exit $status
    ;;
  *)
    echo "usage: external.sh [oracle|transactions|tables|blocked|drivers [GO-TEST-FLAG...]]" >&2
    exit 2
    ;;
esac
