# Appends the JSON records of the topic `orders` to the Iceberg table `sales.orders`.
# The sink creates the table if it does not exist.
pipelines:
  orders:
    source:
      kafka: { brokers: ["${KAFKA}"], topics: [orders], format: json }
    # Each checkpoint adds a snapshot and new data files to the table, so use a long interval.
    checkpoint: { interval: 5m }
    sinks:
      lake:
        plugin: iceberg
        config:
          catalog: "${CATALOG}"
          table: sales.orders
          endpoint: "http://${S3}"
          # Leave this out if the catalog provides the credentials for S3 (credential vending).
          credentials: { file: aws/credentials }
          columns: { id: long, customer: string, product: string, quantity: int, price: "decimal(12,2)", created: timestamp }
          time_zone: UTC
          partition_by: ["day(created)"]
