ledger: sqlite://weir.db # Weir's progress. Without this file, it writes every record again.
plugins: ./plugins # `make` puts the plugin here.
pipelines:
  sample:
    # With `follow: true`, Weir waits for more lines and files.
    source: { file: { path: "in/*.jsonl", format: json, follow: false } }
    checkpoint: { interval: 1s } # How often new records become visible.
    sinks:
      out:
        plugin: "my-sink"
        config: { directory: /out }
        # The plugin reaches only what stands here. For a server, add `tcp: ["HOST:PORT"]` or
        # `http: ["HOST:PORT"]`.
        grant: { folders: { /out: ./out } }
