ledger: sqlite://weir.db # Weir's progress. Keep it together with the table.
plugins: ./plugins # `make` puts the plugin here.
pipelines:
  sample:
    # With `follow: true`, Weir waits for more lines and files.
    source: { file: { path: "in/*.jsonl", format: json, follow: false } }
    # Avro, Parquet and change events bring their own types.
    types: { id: long, customer: string, item: string, cents: int }
    checkpoint: { interval: 1s } # How often new records become visible.
    sinks:
      out:
        plugin: "my-sink"
        # Weir adds the options for tables, such as `create`, to those of the sink.
        config: { directory: /out, create: true, add_columns: true }
        # The plugin reaches only what stands here. For a server, add `tcp: ["HOST:PORT"]` or
        # `http: ["HOST:PORT"]`.
        grant: { folders: { /out: ./out } }
