ledger: sqlite://weir.db # Weir's progress. Without this file, it applies every change again.
plugins: ./plugins # `make` puts the plugin here.
pipelines:
  sample:
    # `ordered` keeps the changes of a key in order. With `follow: true`, Weir waits for more lines and files.
    source: { file: { path: "in/*.jsonl", format: json, ordered: true, follow: false } }
    # A change stream with schemas brings its own key and types.
    types: { id: long key, customer: string, item: string, cents: int }
    checkpoint: { interval: 1s } # After a crash, the changes since the last checkpoint come again.
    sinks:
      out:
        plugin: "my-sink"
        config: { directory: /out, deleted: __deleted }
        # The plugin reaches only what stands here. For a server, add `tcp: ["HOST:PORT"]` or
        # `http: ["HOST:PORT"]`.
        grant: { folders: { /out: ./out } }
