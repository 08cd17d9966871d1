ledger: postgres://weir@db.example/weir
pipelines:
  clicks:
    source: { generate: {} }
    sinks: { out: { plugin: webhook } }
  orders:
    source: { generate: {} }
    spool: { folder: ./spool }
    delivery: at-most-once
    sinks:
      out: { plugin: webhook, set_aside: { folder: ./refused } }
      table: { plugin: count }
