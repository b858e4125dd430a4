name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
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
      - uses: actions/cache@v4
        with:
          path: ~/.cache/coordd-tests
          key: tests-${{ github.sha }}
          restore-keys: tests-
      - name: Run the linters, the quick and the full tier
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE" && bash .ci/run
      - name: Keep the logs of a failed run
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: reports
          path: build/reports
