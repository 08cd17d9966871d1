# Runs every suite on a tag. Then it drafts a release, with the packages that `make test-install` has tested.
name: release

on:
  push:
    tags: ["v*"]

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

  draft:
    needs: [suites, long-suites]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v4
        with:
          name: packages
          path: build/package
      - run: make draft-release
        env:
          GH_TOKEN: ${{ github.token }}
          TAG: ${{ github.ref_name }}
