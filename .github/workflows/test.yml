# Together, these jobs do the work of `tools/test --ci --released`.
name: Test

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

jobs:
  test:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { name: integration, command: tools/test --released --suite integration }
          - { name: chaos, command: tools/test --released --suite chaos }
          - { name: other-suites, command: tools/test --no-suite integration --no-suite chaos }
          - { name: linters, command: tools/tidy }
    uses: ./.github/workflows/run.yml
    with:
      name: ${{ matrix.name }}
      command: ${{ matrix.command }}
