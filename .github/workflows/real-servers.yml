# Runs the table suite on the official images of Doris and ClickHouse.
name: real-servers

on:
  schedule:
    - cron: "43 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  table-suite:
    name: ${{ matrix.server }} ${{ matrix.version }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { server: doris, version: "2.1.11" }
          - { server: doris, version: "4.1.4" }
          - { server: clickhouse, version: "25.8" }
          - { server: clickhouse, version: latest }
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    env:
      SERVER: ${{ matrix.server }}
      DORIS_VERSION: ${{ matrix.version }}
      CLICKHOUSE_VERSION: ${{ matrix.version }}
      COMPOSE_FILE: tests/real-${{ matrix.server }}/compose.yaml
    steps:
      - uses: actions/checkout@v5
      - name: Prepare the machine for Doris
        if: matrix.server == 'doris'
        run: sudo swapoff --all && sudo sysctl --write vm.max_map_count=2000000
      - name: Start the server
        run: docker compose up --detach --wait --wait-timeout 900
      # The suite runs in the same image as the other workflows, but on the machine's network.
      - name: Run the suite
        run: >-
          docker run --rm --init --network host --volume "$PWD:/weir" --workdir /weir
          --env SERVER --env WEIR_CACHE=/var/cache/weir
          --env WEIR_DORIS_FE=http://127.0.0.1:8030 --env WEIR_DORIS_BE=127.0.0.1:8040
          rust:1.100-bookworm sh -c 'make setup-container && make "real-$SERVER"'
      - name: Show the server's log
        if: failure()
        run: docker compose logs --tail 300
