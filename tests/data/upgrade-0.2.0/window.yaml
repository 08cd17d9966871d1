ledger: sqlite://weir.db
lease: { period: 1s }
plugins: "PLUGINS"
pipelines:
  p:
    source:
      file: { path: in/orders.jsonl, format: json, follow: true, poll: 200ms }
    checkpoint: { interval: 200ms, records: 100 }
    time: at
    steps:
      - window:
          every: 1m
          by: [customer.country]
          rows: { orders: count, total: sum price, low: min price, high: max price, mean: avg price, a: first id, z: last id }
          late: late
    sinks:
      out: { plugin: file, config: { directory: /out, prefix: orders }, grant: { folders: { /out: ./out } } }
      late: { plugin: file, config: { directory: /late, prefix: orders }, grant: { folders: { /late: ./late } } }
