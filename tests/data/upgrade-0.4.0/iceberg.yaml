ledger: sqlite://weir.db
lease: { period: 2s }
pipelines:
  p:
    source:
      file: { path: in/orders.jsonl, format: json }
    checkpoint: { interval: 1m, records: 100 }
    types: { id: long key, at: local_timestamp, price: "decimal(10,2)", shop: string, note: string }
    sinks:
      lake:
        plugin: iceberg
        config:
          catalog: http://127.0.0.1:PORT
          table: shop.released
          create: true
          partition_by: [shop]
          endpoint: STORE
          credentials: { access_key: KEYOFTHETESTS, secret_key: SecretOfTheTests }
          orphans_after: 36500d
          labels_kept: 36500d
        limits: { call: 30s }
    same_target: [{ was: "http://127.0.0.1:BEFORE/shop/released", now: "http://127.0.0.1:PORT/shop/released" }]
