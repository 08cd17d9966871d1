ledger: sqlite://weir.db # Weir's progress. Without this file, it writes every record again.
pipelines:
  orders: # Choose a new name when you change the source.
    source: { generate: { records: 100_000, rate: 20_000 } } # Or `file`, or `kafka`.
    checkpoint: { interval: 1s } # How often new records become visible.
    sinks:
      files: # The plugin reaches the folder ./out, and nothing else.
        { plugin: file, config: { directory: ./out, prefix: orders } }
