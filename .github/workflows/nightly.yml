# These checks take too long for every change.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { name: sanitizers, command: tools/test --sanitize }
          - { name: long, command: tools/test --long --released }
          - { name: toolchains, command: tools/test --toolchains }
          - { name: default-build, command: tools/test --unmerged }
    uses: ./.github/workflows/run.yml
    with:
      name: ${{ matrix.name }}
      command: ${{ matrix.command }}
