ledger: sqlite://weir.db
lease: { period: 1s }
plugins: "PLUGINS"
pipelines:
  p:
    source:
      file: { path: in/orders.csv, format: csv, separator: ";", follow: true, poll: 200ms }
    checkpoint: { interval: 200ms, records: 100 }
    steps:
      - format: json
    sinks:
      out: { plugin: file, config: { directory: /out, prefix: orders }, grant: { folders: { /out: ./out } } }
