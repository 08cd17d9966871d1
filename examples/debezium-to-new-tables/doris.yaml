# Copies three tables into Doris. Weir creates them, and adds each new column of the source.
pipelines:
  shop:
    each: [items, orders, stock]
    source:
      kafka:
        brokers: ["localhost:9092"]
        topics: ["shop.public.${each}"]
        format: registry
        registry: { url: "http://localhost:8081" }
        changes: debezium
        metadata: { version: __version }
    sinks:
      copy:
        plugin: doris
        grant: { http: ["localhost:8030", "localhost:8040"] }
        config:
          fe: ["http://localhost:8030"]
          database: shop
          user: root
          table: ${each}
          version: __version
          create: true
          add_columns: true
          time_zone: UTC
