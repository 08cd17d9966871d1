ledger: sqlite://weir.db
lease: { period: 2s }
pipelines:
  p:
    source:
      kafka: { brokers: ["BROKER"], topics: [orders], format: connect-json, changes: debezium, metadata: { version: __version }, follow: false }
    checkpoint: { interval: 1m, records: 100 }
    route: {}
    sinks:
      doris:
        plugin: doris
        config: {
          fe: ["http://FRONT"], be: ["http://BACK"], cluster: upgrade, user: root, database: shop, table: "${route}",
          deleted: __deleted, version: __version, create: true, create_database: true, add_columns: true, settle: 1,
          table_properties: { replication_num: "1" } }
