ledger: sqlite://weir.db
lease: { period: 2s }
pipelines:
  p:
    source:
      file: { path: in/orders.jsonl, format: json }
    checkpoint: { interval: 1m, records: 100 }
    sinks:
      prepared:
        plugin: mysql
        config: { host: 127.0.0.1, port: PORT, database: shop, user: weir, password: PasswordOfTheTests, trust_server_key: true, labels_kept: 36500d, table: prepared, mode: prepared }
        grant: { tcp: ["127.0.0.1:PORT"] }
        limits: { call: 10s }
      staged:
        plugin: mysql
        config: { host: 127.0.0.1, port: PORT, database: shop, user: weir, password: PasswordOfTheTests, trust_server_key: true, labels_kept: 36500d, table: staged, mode: staged }
        grant: { tcp: ["127.0.0.1:PORT"] }
        limits: { call: 10s }
      upsert:
        plugin: mysql
        config: { host: 127.0.0.1, port: PORT, database: shop, user: weir, password: PasswordOfTheTests, trust_server_key: true, labels_kept: 36500d, table: upsert, mode: upsert, key: [id] }
        grant: { tcp: ["127.0.0.1:PORT"] }
        limits: { call: 10s }
    same_target: [{ was: "mysql://127.0.0.1:BEFORE/shop/prepared", now: "mysql://127.0.0.1:PORT/shop/prepared" }, { was: "mysql://127.0.0.1:BEFORE/shop/staged", now: "mysql://127.0.0.1:PORT/shop/staged" }, { was: "mysql://127.0.0.1:BEFORE/shop/upsert", now: "mysql://127.0.0.1:PORT/shop/upsert" }]
