ledger: sqlite://weir.db
lease: { period: 2s }
pipelines:
  p:
    source:
      file: { path: in/orders.jsonl, format: json }
    checkpoint: { interval: 1m, records: 100 }
    sinks:
      lake:
        plugin: s3
        config:
          url: s3://lake/orders
          endpoint: http://127.0.0.1:PORT
          credentials: { access_key: KEYOFTHETESTS, secret_key: SecretOfTheTests }
          prefix: "shop={shop}/orders"
          settle: 1s
        grant: { http: ["127.0.0.1:PORT"] }
        limits: { call: 10s }
    same_target: [{ was: "s3://lake/orders at http://127.0.0.1:BEFORE", now: "s3://lake/orders at http://127.0.0.1:PORT" }]
