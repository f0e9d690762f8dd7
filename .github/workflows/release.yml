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
      micromamba: true
      command: |
        test "$GITHUB_REF_NAME" = "v$(tools/version)"
        tools/package --url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"

  # The build for glibc 2.28 exists only for x86-64, so these packages all use the build for Debian.
  arm64:
    uses: ./.github/workflows/run.yml
    with:
      name: packages-arm64
      runner: ubuntu-24.04-arm
      command: |
        url=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
        tools/package --url "$url" --only deb
        tools/package --url "$url" --only tarball,python-bin,npm-bin,java-bin --built build/debian
