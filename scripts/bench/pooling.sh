#!/usr/bin/env bash
# Measures the cost of pooling and writes docs/results/pooling.md; see README.md.
# Takes about five minutes, and needs an otherwise idle machine.
#
#   pooling.sh [--short]
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

doc=docs/results/pooling.md
scripts/bench/run.sh peer --document "$doc" "$@"
scripts/bench/run.sh roundtrip --document "$doc" "$@"
scripts/bench/run.sh trips --document "$doc" --cpu-budget 0.2 "$@"
