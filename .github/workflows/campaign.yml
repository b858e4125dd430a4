name: Campaign

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}

jobs:
  # GitHub ends a job after six hours, so each group of parts has its own. The report fails if a group is missing here.
  parts:
    strategy:
      fail-fast: false
      matrix:
        group: [seeds, bugs, compute, nodes, released, soak, tsan, asan, fuzz, deploy]
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    container:
      image: debian:12
      # The tests mount small file systems and enter bare systems. --init reaps the processes that they orphan.
      options: --privileged --init --tmpfs /dev/shm:rw,exec,size=12g --sysctl net.ipv6.conf.all.disable_ipv6=0 --ulimit nofile=65536
    steps:
      - name: Install git, so that the checkout includes the history
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The upgrade tests build released commits.
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      - name: Run the parts
        timeout-minutes: 330 # This leaves time to keep the results of the finished parts.
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE" && bash tests/run.sh campaign ${{ matrix.group }}
      - name: Keep the results
        if: always()
        uses: actions/upload-artifact@v4
        with:
          name: campaign-${{ matrix.group }}
          path: build/reports/campaign
          overwrite: true

  report:
    needs: parts
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          pattern: campaign-*
          merge-multiple: true
          path: build/reports/campaign
      - name: Report on all parts
        run: bash tests/run.sh campaign --report
