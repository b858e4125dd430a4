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
      - name: Restore the fuzzing corpus
        if: matrix.group == 'fuzz'
        uses: actions/cache/restore@v4
        with:
          path: ~/.cache/coordd-tests/fuzz
          key: fuzz-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: fuzz-
      - name: Run the parts
        env:
          TEST_FUZZ_SECONDS: 600
        timeout-minutes: 330 # This leaves time to keep the results of the finished parts.
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE" && bash tests/run.sh campaign ${{ matrix.group }}
      - name: Keep the fuzzing corpus for the next night, also after a failure
        if: always() && matrix.group == 'fuzz'
        uses: actions/cache/save@v4
        with:
          path: ~/.cache/coordd-tests/fuzz
          key: fuzz-${{ github.run_id }}-${{ github.run_attempt }}
      - name: Offer the fuzzing corpus for download
        if: always() && matrix.group == 'fuzz'
        uses: actions/upload-artifact@v4
        with:
          name: fuzz-corpus
          path: ~/.cache/coordd-tests/fuzz
          overwrite: true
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
