ledger: sqlite://weir.db
lease: { period: 2s }
pipelines:
  p:
    source:
      file: { path: in/orders.jsonl, format: json }
    checkpoint: { interval: 1m, records: 100 }
    time: at
    steps:
      - window:
          every: 1m
          by: [shop]
          rows: { orders: count, total: sum price, low: min price, high: max price, mean: avg price, a: first note, z: last note }
          wait: 10m
          before_end: close
          late: drop
    sinks:
      out: { plugin: file, config: { directory: /out, prefix: orders }, grant: { folders: { /out: ./out } }, limits: { call: 10s } }
