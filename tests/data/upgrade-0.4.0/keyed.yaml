ledger: sqlite://weir.db
lease: { period: 2s }
plugins: ./plugins
pipelines:
  p:
    source:
      file: { path: in/orders.jsonl, format: json }
    checkpoint: { interval: 1m, records: 100 }
    steps: [filter: .shop != "s1"]
    sinks:
      out: { plugin: faithless-keyed, config: { directory: /out }, grant: { folders: { /out: ./out } }, limits: { call: 10s } }
