ledger: sqlite://weir.db
lease: { period: 2s }
plugins: ./plugins
pipelines:
  p:
    source:
      file: { path: in/orders.jsonl, format: json }
    checkpoint: { interval: 1m, records: 100 }
    types: { id: long key, price: "decimal(10,2)" }
    sinks:
      out: { plugin: in-go, config: { directory: /out }, grant: { folders: { /out: ./out } }, limits: { call: 10s } }
