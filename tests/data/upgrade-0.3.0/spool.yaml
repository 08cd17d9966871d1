ledger: sqlite://weir.db
lease: { period: 2s }
pipelines:
  p:
    source:
      file: { path: in/orders.jsonl, format: json, validate: true }
    checkpoint: { interval: 1m, records: 100 }
    sinks:
      hook:
        plugin: http
        config: { url: "http://127.0.0.1:PORT/orders", max_records: 25 }
        grant: { http: ["127.0.0.1:PORT"] }
        set_aside: { folder: ./refused }
        limits: { call: 10s }
    dead_letter: { plugin: file, config: { directory: /rejected, prefix: orders }, grant: { folders: { /rejected: ./rejected } }, limits: { call: 10s } }
    same_target: [{ was: "http://127.0.0.1:BEFORE", now: "http://127.0.0.1:PORT" }]
