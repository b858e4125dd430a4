#!/usr/bin/env bash
# Repeats all measurements of ../README.md, ../deployments.md and ../scaling.md with the current commit: refresh.sh [--build DIRECTORY]
set -euo pipefail
PATH=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && /usr/bin/python3 -B -m tests.bench.rivals.programs):$PATH
# A disk can flush slowly for a while after gigabytes were written and deleted, so the scripts that report maximum latencies run first.
for script in growth overload ../secured/run ../secured/tasks compare history leases kubernetes catch_up disk_writes network ../fleet/compare idle; do
    /usr/bin/python3 -B "$(dirname "${BASH_SOURCE[0]}")/$script.py" "$@"
done
