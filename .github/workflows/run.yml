# Runs one command in Debian 12. The other workflows call this one, and the scripts in tools install what they need
# except Node.js.
name: Run a command

on:
  workflow_call:
    inputs:
      name: { type: string, required: true }
      command: { type: string, required: true }
      runner: { type: string, default: ubuntu-24.04 }
      micromamba: { type: boolean, default: false }

jobs:
  run:
    runs-on: ${{ inputs.runner }}
    container:
      image: buildpack-deps:bookworm-scm
      options: --init --privileged # The chaos and package tests create namespaces.
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The linters and the compatibility tests need the history.
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - run: apt-get update -q && apt-get install -q -y libatomic1 # Node.js needs it.
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/cache@v4
        with:
          path: ~/.cache/ccache
          key: ccache-${{ inputs.name }}-${{ github.sha }}
          restore-keys: ccache-${{ inputs.name }}-
      - if: contains(inputs.command, '--released')
        uses: actions/cache@v4
        with:
          path: build-released/*.tar.xz
          key: released-${{ hashFiles('tests/released/versions.txt', 'tools/build_released') }}
      - if: inputs.micromamba
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: ${{ inputs.command }}
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: ${{ inputs.name }}
          path: |
            build/*.log
            build/packages
