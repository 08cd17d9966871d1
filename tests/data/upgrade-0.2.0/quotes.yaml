ledger: sqlite://weir.db
lease: { period: 1s }
pipelines:
  p:
    source:
      file: { path: in/orders.csv, format: csv, separator: ";" }
    checkpoint: { interval: 200ms, records: 100 }
    sinks:
      out: { plugin: file, config: { directory: /out, prefix: orders }, grant: { folders: { /out: ./out } } }
