ledger: sqlite://weir.db
lease: { period: 1s }
plugins: "PLUGINS"
pipelines:
  p:
    source:
      kafka: { brokers: ["BROKER"], topics: [orders], format: json }
    lanes: 2
    checkpoint: { interval: 200ms, records: 100 }
    sinks:
      out: { plugin: file, config: { directory: /out, prefix: orders }, grant: { folders: { /out: ./out } } }
