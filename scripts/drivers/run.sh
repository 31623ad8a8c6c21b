#!/usr/bin/env bash
# Runs the driver suites against a TDS endpoint.
#
#   run.sh DSN [SUITE...] [-- CASE-PREFIX...]
#   run.sh --list
#
# Prints a line for each case: suite/case, tab, result. Exit status 1 if a case
# failed or a suite could not run. README.md describes the DSN.
set -uo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
python=${DRIVERS_PYTHON:-/usr/bin/python3}
all=(gomssql tedious mssql freetds odbc dotnet jdbc jtds r2dbc vertx tiberius msodbc-wire msodbc)

[ "${1:-}" != --list ] || { echo "${all[*]}"; exit; }
[ $# -ge 1 ] || { sed -n '2,8s/^# \{0,1\}//p' "$0" >&2; exit 2; }
exports=$("$python" "$here/pylib/dsn.py" "$1") || exit 2
eval "$exports"
shift
suites=() prefixes=()
while [ $# -gt 0 ] && [ "$1" != -- ]; do suites+=("$1"); shift; done
[ $# -gt 0 ] && shift && prefixes=("$@")
[ ${#suites[@]} -gt 0 ] || suites=("${all[@]}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export TDS_CASES="$here/cases.sql"

# alone COMMAND...: builds go one after the other, for two runs may begin together.
# Compilers that stay in the background must not keep the lock: they do not get 9.
alone() (
  if command -v flock >/dev/null; then
    exec 9<"$here/run.sh" && flock 9
  fi
  "$@" >&2 9<&-
)

# node_suite DIRECTORY [PREFIX...]: runs a suite of Node.js, installing its packages first.
node_suite() {
  local dir=$here/$1; shift
  alone node_build "$dir" || return 2
  node "$dir/main.js" "$@"
}

node_build() {
  [ -d "$1/node_modules" ] || (cd "$1" && npm ci --no-audit --no-fund)
}

# go_suite DIRECTORY [PREFIX...]: builds the suite first, since go run hides its exit status.
# It copies the executable that go run caches, whereas go build would link it every time.
go_suite() {
  local dir=$here/$1; shift
  (cd "$dir" && go run -exec cp . "$work/suite") || return 2
  "$work/suite" "$@"
}

# java_suite DRIVER [PREFIX...]: compiles the suite first, if it has changed.
java_suite() {
  local dir=$here/jdbc driver=$1 jar; shift
  alone java_build "$dir" || return 2
  local libraries="$dir/target/lib/*"
  if [ "$driver" = jdbc-11.2 ]; then # the same cases, with the old driver in place of the current one
    driver=jdbc libraries="$dir/target/old/*"
    for jar in "$dir"/target/lib/*.jar; do
      [[ $jar == */mssql-jdbc-* ]] || libraries+=":$jar"
    done
  fi
  java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$dir/target/classes:$libraries" drivers.Main "$driver" "$@"
}

java_build() {
  if [ ! -e "$1/target/built" ] || [ -n "$(find "$1/pom.xml" "$1/src" -newer "$1/target/built" -print -quit)" ]; then
    (cd "$1" && mvn -q -B compile dependency:copy-dependencies -DoutputDirectory=target/lib && touch target/built)
  fi
}

# tiberius_suite [PREFIX...]: cargo builds what has changed.
tiberius_suite() {
  cargo build --quiet --locked --manifest-path "$here/tiberius/Cargo.toml" >&2 || return 2
  "${CARGO_TARGET_DIR:-$here/tiberius/target}/debug/drivers-tiberius" "$@"
}

# msodbc_suite [PREFIX...]: Microsoft's driver comes inside a package of PyPI. Its
# licence allows no copies, so it stays in a virtual environment outside of the
# repository, and it has to be accepted.
msodbc_suite() {
  local venv=${DRIVERS_VENV:-${XDG_CACHE_HOME:-$HOME/.cache}/sluice-drivers/msodbc}
  case ${ACCEPT_EULA:-} in
    [yY]) ;;
    *) printf 'suite\tSKIP the licence of the driver is not accepted (ACCEPT_EULA=Y)\n'; return 0 ;;
  esac
  alone msodbc_build "$venv" || return 2
  "$venv/bin/python" "$here/msodbc/main.py" "$@"
}

msodbc_build() {
  if [ ! -e "$1/built" ] || [ "$here/msodbc/requirements.txt" -nt "$1/built" ]; then
    "$python" -m venv "$1" && "$1/bin/pip" install -q -r "$here/msodbc/requirements.txt" && touch "$1/built"
  fi
}

# dotnet_suite [PREFIX...]: builds the suite if its sources are newer than what
# is built. The first build restores its packages from NuGet.
dotnet_suite() {
  local dir=$here/dotnet
  local binary=$dir/bin/Release/net10.0/drivers.dll
  if ! dotnet --list-sdks 2>/dev/null | grep '^10\.' >/dev/null; then
    printf 'suite\tSKIP the .NET SDK 10 is not on PATH\n'
    return 0
  fi
  alone dotnet_build "$dir" "$binary" || return 2
  dotnet "$binary" "$@"
}

dotnet_build() {
  if [ ! -e "$2" ] || [ -n "$(find "$1" -maxdepth 1 -type f -newer "$2")" ]; then
    (cd "$1" && dotnet build -c Release -v quiet && touch "$2")
  fi
}

run_suite() {
  local suite=$1; shift
  case $suite in
    gomssql) go_suite gomssql "$@" ;;
    msodbc-wire) go_suite msodbc/wire "$@" ;;
    msodbc) msodbc_suite "$@" ;;
    tedious | mssql) node_suite "$suite" "$@" ;;
    freetds) "$python" "$here/freetds/main.py" "$@" ;;
    jdbc | jdbc-11.2 | jtds | r2dbc | vertx) java_suite "$suite" "$@" ;;
    tiberius) tiberius_suite "$@" ;;
    odbc) "$python" "$here/odbc/main.py" "$@" ;;
    dotnet) dotnet_suite "$@" ;;
    *) echo "no suite named $suite; there are: ${all[*]}" >&2; return 2 ;;
  esac
}

status=0
for suite in "${suites[@]}"; do
  # An error of the suite itself, not of a case, must not pass for "all cases ran".
  run_suite "$suite" ${prefixes[@]+"${prefixes[@]}"} | sed -u "s|^|$suite/|"
  code=${PIPESTATUS[0]}
  if [ "$code" -ne 0 ]; then
    status=1
    [ "$code" -eq 1 ] || printf '%s/suite\tFAIL it ended with status %s\n' "$suite" "$code"
  fi
done
exit $status
