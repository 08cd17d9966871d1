name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long-suites:
    uses: ./.github/workflows/make.yml
    with:
      list: list-long-suites

  deny:
    runs-on: ubuntu-24.04
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v5
      - run: make setup-container
      - run: make deny
