ledger: sqlite://weir.db
lease: { period: 2s }
pipelines:
  p:
    source:
      kafka: { brokers: ["BROKER"], topics: [orders], format: json, changes: upsert, metadata: { version: __version }, follow: true }
    checkpoint: { interval: 1s }
    sinks:
      out: { plugin: file, config: { directory: ./out, prefix: orders }, limits: { call: 10s } }
