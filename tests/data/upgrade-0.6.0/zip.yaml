ledger: "LEDGER"
lease: { period: 2s }
pipelines:
  p:
    source:
      file: { path: in/*.zip, format: json }
    checkpoint: { interval: 1m, records: 100 }
    sinks:
      out: { plugin: file, config: { directory: ./out, prefix: orders }, limits: { call: 10s } }
