# Runs one command in Debian 12, with GCC 16, CMake 4.4 and Node.js 26. The other workflows call this one, and the scripts
# in tools install what else they need.
name: Run a command

on:
  workflow_call:
    inputs:
      name: { type: string, required: true }
      command: { type: string, required: true }
      runner: { type: string, default: ubuntu-24.04 }

jobs:
  run:
    runs-on: ${{ inputs.runner }}
    env:
      CCACHE_COMPILERCHECK: "%compiler% -v" # Each job installs the compiler again, with a new modification time.
    container:
      image: buildpack-deps:bookworm-scm
      options: --init --privileged # The chaos and package tests create namespaces.
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The linters and the compatibility tests need the history.
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - run: apt-get update -q && apt-get install -q -y libatomic1 # Node.js needs it.
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/cache@v6
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/coterie
          key: ccache-${{ inputs.name }}-${{ github.sha }}
          restore-keys: ccache-${{ inputs.name }}-
      - if: contains(inputs.command, '--released')
        uses: actions/cache@v6
        with:
          path: build-released/*.tar.xz
          key: released-${{ hashFiles('tests/released/versions.txt', 'tools/build_released') }}
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: tools/install_gcc
      - run: micromamba create --yes --prefix /opt/cmake --channel conda-forge cmake=4.4 && ln -s /opt/cmake/bin/cmake /usr/local/bin
      - run: ${{ inputs.command }}
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: ${{ inputs.name }}
          path: |
            build/*.log
            build/packages
