# Runs each target of one of the Makefile's lists as a job of its own.
name: make

on:
  workflow_call:
    inputs:
      list:
        description: The target that prints the list
        required: true
        type: string
      runner:
        description: The machine that runs the targets
        default: ubuntu-24.04
        type: string

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      targets: ${{ steps.list.outputs.targets }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        run: echo "targets=$(make "$LIST")" >> "$GITHUB_OUTPUT"
        env:
          LIST: ${{ inputs.list }}

  make:
    name: ${{ matrix.target }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON(needs.list.outputs.targets) }}
    runs-on: ${{ inputs.runner }}
    timeout-minutes: 180
    # Some servers come from Debian's packages, and some tests mount file systems.
    container:
      image: rust:1.100-bookworm
      options: --privileged --init
    env:
      WEIR_CACHE: /var/cache/weir
      TARGET: ${{ matrix.target }}
    steps:
      - uses: actions/checkout@v5
      - id: objects
        uses: actions/cache/restore@v4
        with:
          path: /var/cache/weir/target
          key: objects-${{ runner.arch }}-${{ hashFiles('**/Cargo.lock') }}
          restore-keys: objects-${{ runner.arch }}-
      - run: make setup-container
      - run: make "$TARGET"
      # This job builds the host, the sinks and VRL, which the others need too.
      - if: matrix.target == 'lint-rust' && steps.objects.outputs.cache-hit != 'true'
        uses: actions/cache/save@v4
        with:
          path: /var/cache/weir/target
          key: ${{ steps.objects.outputs.cache-primary-key }}
      - if: matrix.target == 'test-install'
        uses: actions/upload-artifact@v4
        with:
          name: packages-${{ runner.arch }}
          if-no-files-found: error
          path: |
            build/package/*.tar.gz
            build/package/*.deb
