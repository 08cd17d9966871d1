ledger: "LEDGER"
lease: { period: 2s }
pipelines:
  p:
    source:
      file: { path: in/orders.csv, format: csv }
    checkpoint: { interval: 1m, records: 20 }
    sinks:
      out: { plugin: file, config: { directory: ./out, prefix: orders, header: false }, limits: { call: 10s } }
    dead_letter: { plugin: file, config: { directory: ./rejected, prefix: orders }, limits: { call: 10s } }
