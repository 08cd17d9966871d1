# Copies three tables into PostgreSQL. Weir creates them, and adds each new column of the source.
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
        plugin: postgres
        config:
          url: postgres://loader:${DB_PASSWORD}@localhost/replica
          table: ${each}
          version: __version
          create: true
          add_columns: true
