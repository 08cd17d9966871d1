# Writes the JSON records of the topic `orders` into the bucket `lake` as Parquet files, with one
# folder for each day.
ledger: sqlite://weir.db
pipelines:
  orders:
    source:
      kafka: { brokers: ["${KAFKA}"], topics: [orders], format: json, group: weir-lake }
    # Each checkpoint creates new files, so a long interval produces fewer and larger files.
    checkpoint: { interval: 5m }
    sinks:
      lake:
        plugin: s3
        config:
          url: s3://lake/orders
          # For Amazon S3, leave out `endpoint`, and grant "lake.s3.REGION.amazonaws.com:443".
          endpoint: "http://${S3}"
          region: us-east-1
          credentials: { file: /aws/credentials }
          prefix: "dt=%Y-%m-%d/orders"
          time_field: created
          format: parquet
          columns: { id: long, customer: string, product: string, quantity: int, price: "decimal(12,2)", created: timestamp }
          time_zone: UTC
        grant:
          http: ["${S3}"]
          folders: { /aws: { path: ./aws, write: false } }
