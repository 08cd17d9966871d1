ledger: "LEDGER"
lease: { period: 2s }
pipelines:
  p:
    source:
      file: { path: in/orders.jsonl, format: json }
    checkpoint: { interval: 1m, records: 100 }
    types: { id: long key, at: local_timestamp, price: "decimal(10,2)", shop: string, note: string }
    spool: { folder: ./spools }
    sinks:
      hook:
        plugin: http
        config: { url: "http://127.0.0.1:PORT/orders", max_records: 25, split: true }
        set_aside: { folder: ./refused }
        limits: { call: 10s }
    same_target: [{ was: "http://127.0.0.1:BEFORE", now: "http://127.0.0.1:PORT" }]
