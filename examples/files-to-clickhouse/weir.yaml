# Inserts the JSON lines in this folder into the table of orders.sql, exactly once.
ledger: sqlite://weir.db
pipelines:
  orders:
    source:
      file: { path: "*.jsonl", format: json }
    sinks:
      clickhouse:
        plugin: http
        config:
          url: "http://${CLICKHOUSE}/?async_insert=0&query=INSERT+INTO+orders+FORMAT+JSONEachRow"
          headers: { X-ClickHouse-User: weir, X-ClickHouse-Key: "${file:password}" }
          key: { query: insert_deduplication_token }
          # ClickHouse prefers few large inserts. These limits still give one block.
          max_records: 65536
          max_bytes: 4MiB
          chunked: true
        grant: { http: ["${CLICKHOUSE}"] }
