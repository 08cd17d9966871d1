ledger: sqlite://weir.db
pipelines:
  values:
    source: &source { generate: {} }
    time: { field: created, zone: Berlin, unit: weeks }
    steps:
      - window:
          every: 0s
          by: [a..b, "${SECRET}"]
          rows: { items: summ quantity, total: sum }
    state: { abandon: all }
    sinks: &sinks { rows: { plugin: file, config: { directory: /out, prefix: rows }, grant: { folders: { /out: ./out } } } }
  two-windows-and-no-time:
    source: *source
    steps:
      - &window { window: { every: 1m, rows: { n: count }, late: drop } }
      - window: { every: 1h, rows: { n: sum n }, late: drop }
    sinks: *sinks
  late-unknown:
    source: *source
    time: created
    steps: [{ window: { every: 1m, by: [n], rows: { n: count }, late: too_late } }]
    sinks: *sinks
  late-only-sink:
    source: *source
    time: created
    steps: [{ window: { size: 1h, every: 7m, rows: { n: count }, late: rows } }]
    sinks: *sinks
  guarantees:
    source: *source
    time: created
    delivery: at-least-once
    steps: [{ window: { every: 1m, rows: { n: count }, late: drop } }]
    sinks: { drop: { plugin: count } }
    dead_letter: { plugin: post }
  lines:
    source: { file: { path: app.log, format: lines } }
    time: created
    steps: [{ window: { every: 1m, rows: { n: count }, late: drop } }]
    sinks: *sinks
  column:
    source: *source
    time: created
    steps:
      - format: { to: csv, columns: [created, product] }
      - window: { every: 1m, by: [prodcut], rows: { n: count }, late: drop }
    sinks: *sinks
  folder:
    source: *source
    time: created
    steps: [*window]
    state: { folder: ./nowhere }
    sinks: *sinks
