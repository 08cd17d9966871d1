# Loads the JSON records of the topic `orders` into the table shop.orders.
ledger: sqlite://weir.db
pipelines:
  orders:
    source:
      kafka: { brokers: ["${KAFKA}"], topics: [orders], format: json, group: weir-doris }
    checkpoint: { interval: 10s }
    sinks:
      doris:
        plugin: doris
        config: { fe: ["http://${DORIS_FE}"], database: shop, table: orders, user: root }
        grant: { http: ["${DORIS_FE}", "${DORIS_BE}"] }
