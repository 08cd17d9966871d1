ledger: sqlite://weir.db
lease: { period: 1s }
plugins: "PLUGINS"
pipelines:
  p:
    source:
      file: { path: in/orders.csv, format: csv, separator: ";", follow: true, poll: 200ms }
    checkpoint: { interval: 200ms, records: 100 }
    sinks:
      prepared:
        plugin: postgres
        config: { host: 127.0.0.1, port: PORT, database: postgres, user: weir, password: "PASSWORD", labels_kept: 36500d, table: prepared, mode: prepared }
        grant: { tcp: ["127.0.0.1:PORT"] }
      staged:
        plugin: postgres
        config: { host: 127.0.0.1, port: PORT, database: postgres, user: weir, password: "PASSWORD", labels_kept: 36500d, table: staged, mode: staged }
        grant: { tcp: ["127.0.0.1:PORT"] }
      upsert:
        plugin: postgres
        config: { host: 127.0.0.1, port: PORT, database: postgres, user: weir, password: "PASSWORD", labels_kept: 36500d, table: upsert, mode: upsert, key: [id] }
        grant: { tcp: ["127.0.0.1:PORT"] }
