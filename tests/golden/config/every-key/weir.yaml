# Every key that there is, each with a value that is allowed.
ledger: sqlite://weir.db
lease: { period: 30s }
plugins: ./plugins
pipelines:
  orders:
    source:
      file: { path: "data/orders-*.jsonl", format: json, follow: true, validate: true, max_record_bytes: 2MiB, poll: 500ms, may_vanish: ["*-debug.jsonl"] }
    lanes: 2
    checkpoint: { interval: 10s, records: 500_000, bytes: 256MiB }
    delivery: exactly-once
    restart: { backoff: 500ms, max_backoff: 1m 30s, attempts: 5 }
    sinks:
      doris:
        plugin: doris
        config: { fe: ["http://127.0.0.1:8030"], database: shop, table: orders, user: root, password: "${DORIS_PASSWORD}", retries: 3 }
        grant: { http: ["127.0.0.1:8030", "[::1]:8040", FE.example:80], env: { TZ: UTC } }
        limits: { memory: 64MiB, call: 30s }
      archive:
        plugin: file
        config: { directory: /out, prefix: orders, separator: none }
        grant: { folders: { /out: ./out, /in: { path: ./out, write: false } } }
    dead_letter:
      plugin: file
      config: { directory: /out, prefix: rejected }
      grant: { folders: { /out: ./out } }
      limits: { memory: 64MiB, call: 30s }
      stop_after: 10_000
      stop_at_share: 2.5%
      window: 30m
      narrow_at_most: 20
  made-up:
    source: { generate: { records: 1_000, rate: 10, seed: 7, splits: 2, format: csv } }
    sinks: { n: { plugin: count } }
  per-minute:
    source: { generate: {} }
    time: { field: created, zone: "+01:00", unit: s }
    steps:
      - format: json
      - window: { every: 1mo, zone: Asia/Shanghai, before_end: close, at_end: keep, by: [product], rows: { orders: count, items: sum quantity }, wait: 5s, silence: 2m, late: too_late }
      - format: { to: csv, columns: [window_start, product, orders] }
    state: { folder: ./out, memory: 64MiB }
    tests: [{ name: no time, input: { product: drill }, output: [], rejected: 1 }]
    sinks:
      rows: { plugin: file, config: { directory: /out, prefix: rows }, grant: { folders: { /out: ./out } } }
      too_late: { plugin: file, config: { directory: /out, prefix: late }, grant: { folders: { /out: ./out } } }
