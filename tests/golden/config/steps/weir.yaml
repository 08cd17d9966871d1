ledger: sqlite://weir.db
pipelines:
  shapes:
    source: &source { generate: {} }
    steps:
      - fitler: .a == 1
      - {}
      - { format: json, map: .a = 1 }
      - { format: json, config: {}, limits: {} }
      - format: cvs
      - format: { to: csv, colums: [a] }
      - plugin: words
      - .a == 1
    sinks: &sinks { n: { plugin: count } }
    tests: [{ input: a }, { input: a, output: b, rejected: yes }]
  no-columns:
    source: *source
    steps: [{ format: csv }]
    sinks: *sinks
  no-window:
    source: *source
    time: created
    state: { memory: 1GiB }
    sinks: *sinks
  no-vrl:
    source: *source
    steps:
      - filter: .country == "DE"
      - map: .buyer = del(.customer)
      - filter: !exists(.email)
      - filter: !exists(.email) && .a == 1
    sinks: *sinks
