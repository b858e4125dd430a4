name: Toolchains
description: Installs what the tests need and Debian 12 lacks. tests/run.sh installs Debian's packages itself.

runs:
  using: composite
  steps:
    - uses: actions/setup-node@v4
      with:
        node-version: "20"
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba # tests/deploy/run.sh searches only the standard directories.
        init-shell: none
        generate-run-shell: false
        post-cleanup: none
