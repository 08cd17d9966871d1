# Runs every suite on a tag. Then it drafts a release, with the packages that `make test-install` has tested on x86-64 and
# on arm64, and an image that contains their files.
#
# A run that is started by hand is a trial. It makes the same files, and publishes nothing.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  suites:
    uses: ./.github/workflows/make.yml
    with:
      list: list-suites

  long-suites:
    uses: ./.github/workflows/make.yml
    with:
      list: list-long-suites

  arm64-suites:
    uses: ./.github/workflows/make.yml
    with:
      list: list-arm64-suites
      runner: ubuntu-24.04-arm

  draft:
    needs: [suites, long-suites, arm64-suites]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v4
        with:
          pattern: packages-*
          merge-multiple: true
          path: build/package
      - run: sudo apt-get update && sudo apt-get install -y buildah qemu-user-static
      - if: github.event_name == 'workflow_dispatch'
        run: make downloads
      - if: github.event_name == 'push'
        run: make draft-release
        env:
          GH_TOKEN: ${{ github.token }}
          TAG: ${{ github.ref_name }}
