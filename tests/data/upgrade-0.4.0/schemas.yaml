ledger: sqlite://weir.db
lease: { period: 2s }
pipelines:
  p:
    source:
      kafka: { brokers: ["BROKER"], topics: [orders], format: connect-json }
    checkpoint: { interval: 1m, records: 100 }
    time: at
    steps:
      - window: { every: 1m, by: [shop], rows: { orders: count, low: min id, z: last day }, wait: 5m, late: drop }
    sinks:
      out: { plugin: file, config: { directory: ./out, prefix: orders, format: parquet }, limits: { call: 10s } }
      hook: { plugin: http, config: { url: "http://127.0.0.1:PORT/rows", max_records: 5 }, limits: { call: 10s } }
    same_target: [{ was: "http://127.0.0.1:BEFORE", now: "http://127.0.0.1:PORT" }]
