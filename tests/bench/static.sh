#!/usr/bin/env bash
# Compares the throughput of the static program with that of the ordinary program of the same release:
#   static.sh ORDINARY STATIC [BENCH_LOAD [ROUNDS [SECONDS]]]
# Each program runs one durable node, and 64 clients use the two nodes in turn. It prints the medians of the rounds' ratios.
set -euo pipefail
[ $# -ge 2 ] || { echo "usage: bash tests/bench/static.sh ORDINARY STATIC [BENCH_LOAD [ROUNDS [SECONDS]]]" >&2; exit 2; }
programs=("$1" "$2") load=${3:-build/tests/bench/bench_load} rounds=${4:-9} seconds=${5:-2}
ports=(7480 7481) pids=()
work=$(mktemp -d /var/tmp/coordd-bench.XXXXXX)
trap 'kill "${pids[@]}" 2>/dev/null || true; wait; rm -rf "$work"' EXIT
# shellcheck source=tests/bench/nodes.sh
. "$(dirname "${BASH_SOURCE[0]}")/nodes.sh"

for i in 0 1; do
    "${programs[i]}" serve --data-dir "$work/$i" --listen "127.0.0.1:${ports[i]}" 2>"$work/$i.log" &
    pids+=($!)
done
wait_ready "${ports[@]}"
say_where "$rounds rounds of $seconds s"

median() { sort -g | awk '{ values[NR] = $1 } END { printf "%.2f (%.2f to %.2f)", values[int((NR + 1) / 2)], values[1], values[NR] }'; }

echo "| Workload | Throughput, static to ordinary | CPU time per request, static to ordinary |"
echo "|---|---|---|"
for workload in puts gets pairs; do
    for ((round = 0; round < rounds; round++)); do
        for i in $((round % 2)) $((1 - round % 2)); do
            "$load" "${ports[i]}" $workload 64 "$seconds" "${pids[i]}" |
                sed -E 's|.*: ([0-9]+) requests/s.* ([0-9.]+) us CPU.*|\1 \2|' >"$work/result$i"
        done
        paste "$work"/result{0,1} | awk '{ print $3 / $1, $4 / $2 }'
    done >"$work/ratios"
    echo "| $workload | $(cut -d' ' -f1 "$work/ratios" | median) | $(cut -d' ' -f2 "$work/ratios" | median) |"
done
