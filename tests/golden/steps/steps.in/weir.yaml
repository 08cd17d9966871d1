ledger: sqlite://${SCRATCH}/weir.db
plugins: ${PLUGINS}
pipelines:
  german:
    source: { file: { path: orders.csv, format: csv } }
    steps:
      - filter: .country == "DE" && to_int!(.quantity) > 0
    sinks: &sinks { out: { plugin: file, config: { directory: /out, prefix: rows }, grant: { folders: { /out: "${SCRATCH}" } } } }
    tests:
      - input: [{ country: DE, quantity: 1, note: "a, b" }, { country: FR, quantity: 1 }]
        output: { quantity: 1, country: DE, note: "a, b" }
      - { name: no number, input: { country: DE, quantity: many }, output: [], rejected: 1 }
      - { input: { country: DE, quantity: many }, output: [] }
      - { input: [{ country: DE, quantity: 1 }, { country: DE, quantity: 2 }], output: ["DE,2", "DE,1"] }
      - { input: "DE,1", output: "DE,1" }
      - { input: { country: DE, quantity: 1 }, output: { country: DE, quantity: 1, price: 2 } }
  per-minute:
    source: { file: { path: orders.csv, format: csv } }
    time: created
    steps:
      - map: .country = replace!(.country, r'^(?P<first>.)(.)$', "$${first}-$2")
      - window: { every: 1m, by: [country], rows: { items: sum quantity }, late: drop }
      - map: del(.window_end)
      - filter: .country != "F-R"
    sinks: *sinks
    tests:
      - input:
          - { created: 2024-01-01 12:00:10, country: DE, quantity: 1 }
          - { created: 2024-01-01 12:05:00, country: DE, quantity: 4 }
          - { created: 2024-01-01 12:00:20, country: DE, quantity: 2 }
        output:
          - { window_start: 2024-01-01T12:05:00Z, country: D-E, items: 4 }
          - { window_start: 2024-01-01T12:00:00Z, country: D-E, items: 3.0 }
      - input: { created: 2024-01-01 12:00:10, country: DE, quantity: 1 }
        output: { country: D-E, items: 2, window_start: 2024-01-01T12:00:00Z }
  wrong-column:
    source: { file: { path: orders.csv, format: csv } }
    time: created
    steps: [{ window: { every: 1m, by: [land], rows: { orders: count }, late: drop } }]
    sinks: *sinks
