ledger: sqlite://weir.db
lease: { period: 2s }
pipelines:
  p:
    source:
      file: { path: in/orders.jsonl, format: json }
    checkpoint: { interval: 1m, records: 100 }
    sinks:
      doris:
        plugin: doris
        config: { fe: ["http://FRONT"], be: ["http://BACK"], cluster: upgrade, user: root, database: shop, table: orders, settle: 1 }
