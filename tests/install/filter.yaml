ledger: sqlite://weir.db
pipelines:
  first-ten:
    source:
      file: { path: "in/*.jsonl", format: json }
    steps:
      - filter: to_int!(.id) < 10
    sinks:
      files:
        plugin: file
        config: { directory: /out, prefix: first }
        grant: { folders: { /out: ./out } }
