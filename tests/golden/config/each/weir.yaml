ledger: sqlite://weir.db
pipelines:
  shop:
    each: [Items, sales.stock, { NOTES: { lanes: 3, sinks: { log: null, out: { config: { table: "${each.lower}" } } } } }]
    source: { kafka: { brokers: ["k:9092"], topics: ["demo.${each}"], format: json, changes: upsert } }
    sinks:
      out: { plugin: keyed, config: { table: "${each} $${each} ${SUFFIX}", deleted: __deleted } }
      log: { plugin: keyed, config: { table: "${each}_log", deleted: false } }
