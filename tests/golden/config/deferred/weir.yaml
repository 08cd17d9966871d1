ledger: sqlite://weir.db
pipelines:
  clicks:
    source: { generate: {} }
    delivery: at-least-once
    spool: { folder: ./out }
    sinks: { out: { plugin: webhook } }
  orders:
    source: { generate: {} }
    sinks: { out: { plugin: webhook } }
