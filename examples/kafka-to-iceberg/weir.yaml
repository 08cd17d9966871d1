# Appends the JSON records of the topic `orders` to the Iceberg table `sales.orders`, which it creates.
pipelines:
  orders:
    source:
      kafka: { brokers: ["${KAFKA}"], topics: [orders], format: json }
    # Each epoch adds a snapshot and new files.
    checkpoint: { interval: 5m }
    sinks:
      lake:
        plugin: iceberg
        config:
          catalog: "${CATALOG}"
          table: sales.orders
          endpoint: "http://${S3}"
          # Leave this out if the catalog gives out keys.
          credentials: { file: aws/credentials }
          columns: { id: long, customer: string, product: string, quantity: int, price: "decimal(12,2)", created: timestamp }
          partition_by: ["day(created)"]
