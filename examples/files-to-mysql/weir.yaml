# Upserts the JSON lines in this folder into the table defined in orders.sql.
ledger: sqlite://weir.db
pipelines:
  orders:
    source:
      # An upsert gets the files in the order of their names, so the last record for each order wins.
      file: { path: "*.jsonl", format: json }
    sinks:
      db:
        plugin: mysql
        config:
          host: 127.0.0.1
          port: 3306
          database: "${MYSQL_DATABASE}"
          user: "${MYSQL_USER}"
          password: "${file:password}"
          # MySQL's default authentication method needs either this option or `tls: true`.
          trust_server_key: true
          table: orders
          mode: upsert
          # The column `created` has no zone, so this says which local time it stores.
          time_zone: UTC
        grant: { tcp: ["127.0.0.1:3306"] }
    # The dead-letter queue receives the rows that the table rejects, such as order 3.
    dead_letter:
      plugin: file
      config: { directory: /rejected, prefix: orders }
      grant: { folders: { /rejected: ./rejected } }
