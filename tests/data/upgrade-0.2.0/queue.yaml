ledger: sqlite://weir.db
lease: { period: 1s }
plugins: "PLUGINS"
pipelines:
  p:
    source:
      file: { path: in/orders.jsonl, format: json, follow: true, poll: 200ms }
    checkpoint: { interval: 200ms, records: 100 }
    sinks:
      out: { plugin: file, config: { directory: /out, prefix: "year=%Y/orders", time_field: at, roll_interval: 1h }, grant: { folders: { /out: ./out } } }
