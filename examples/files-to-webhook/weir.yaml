# Posts the JSON lines in this folder to a webhook, as {"orders":[…]}. Each order arrives exactly
# once if the webhook deduplicates requests by the header Idempotency-Key, otherwise at least once.
ledger: sqlite://weir.db
pipelines:
  orders:
    source:
      file: { path: "*.jsonl", format: json, validate: true }
    sinks:
      webhook:
        plugin: http
        config:
          url: "http://${WEBHOOK}/orders"
          headers: { Authorization: "Bearer ${file:token}" }
          body: array
          wrap: orders
          max_records: 2
          keys_kept: 24h
        grant: { http: ["${WEBHOOK}"] }
    # This folder receives the orders that the webhook rejects, for example with status 422.
    dead_letter: { plugin: file, config: { directory: ./refused, prefix: orders } }
