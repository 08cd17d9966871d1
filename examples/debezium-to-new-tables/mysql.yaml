# Copies three tables into MySQL. Weir creates them, and adds each new column of the source.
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
        plugin: mysql
        config:
          url: mysql://loader:${DB_PASSWORD}@localhost/replica
          table: ${each}
          version: __version
          create: true
          add_columns: true
          time_zone: UTC
