ledger: sqlite://weir.db
pipelines:
  clicks:
    source: { generate: {} }
    delivery: at-least-once
    spool: { folder: ./out }
    sinks: { out: { plugin: webhook, set_aside: { folder: ./out, at_most: 3 } } }
  orders:
    source: { generate: {} }
    sinks: { out: { plugin: webhook, set_aside: { folder: ./out } } }
