# Builds the packages of a tag as artifacts of the run, and publishes nothing (docs/internals/releasing.md).
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  x86-64:
    uses: ./.github/workflows/run.yml
    with:
      name: packages-x86-64
      command: |
        test "$GITHUB_REF_NAME" = "v$(tools/version)"
        tools/package --url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"

  arm64:
    uses: ./.github/workflows/run.yml
    with:
      name: packages-arm64
      runner: ubuntu-24.04-arm
      command: tools/package --url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" --only deb,tarball,python-bin,npm-bin,java-bin
