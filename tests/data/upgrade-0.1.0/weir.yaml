ledger: "${LEDGER}"
lease: { period: 1s }
plugins: "${PLUGINS}"
pipelines:
  orders:
    source:
      file: { path: "in/*.jsonl", format: json, validate: true, follow: true, poll: 200ms }
    lanes: 2
    checkpoint: { interval: 200ms, records: 100 }
    sinks:
      doris:
        plugin: doris
        config: { fe: ["http://${FE}"], cluster: upgrade, database: shop, table: orders, user: root, settle: 6 }
        grant: { http: ["${FE}", "${BE}"] }
      archive:
        plugin: file
        config: { directory: /out, prefix: orders }
        grant: { folders: { /out: ./out } }
    dead_letter:
      plugin: file
      config: { directory: /rejected, prefix: orders }
      grant: { folders: { /rejected: ./rejected } }
