ledger: sqlite://weir.db
pipelines:
  orders:
    source: { generate: {} }
    sinks:
      doris:
        plugin: doris
        grant: { http: ["127.0.0.1:8030"] }
