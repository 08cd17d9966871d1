# Loads the CSV files in this folder into the table of orders.sql.
ledger: sqlite://weir.db
pipelines:
  orders:
    source:
      file: { path: "*.csv", format: csv }
    sinks:
      db:
        plugin: postgres
        config:
          host: localhost
          port: 5432
          database: "${PGDATABASE}"
          user: "${PGUSER}"
          password: "${file:password}"
          table: orders
          columns: { ordered_at: created }
          # Works on any server. The default mode is faster, but needs max_prepared_transactions.
          mode: staged
        grant: { tcp: ["localhost:5432"] }
    # Gets the rows that the table refuses, such as order 3.
    dead_letter:
      plugin: file
      config: { directory: /rejected, prefix: orders }
      grant: { folders: { /rejected: ./rejected } }
