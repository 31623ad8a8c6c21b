#!/usr/bin/env bash
# Measures transaction pooling, all of it, and writes docs/results/pooling.md;
# see README.md. Takes twenty minutes, and wants a machine that does nothing else.
#
#   pooling.sh [--short]
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

doc=docs/results/pooling.md
for part in peer roundtrip walk tls storm many; do
  scripts/bench/run.sh "$part" --document "$doc" "$@"
done
scripts/bench/run.sh trips --document "$doc" --cpu-budget 0.2 "$@"
scripts/bench/run.sh storm --document scripts/bench/results.md --part storm-echo --backend echo "$@"
scripts/bench/run.sh trips --document "$doc" --part trips-half --rtt 5ms --scenarios half "$@"
