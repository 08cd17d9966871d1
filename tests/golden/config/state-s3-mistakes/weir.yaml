ledger: sqlite://weir.db
pipelines:
  both:
    source: { generate: {} }
    time: created
    steps: [{ window: { every: 1m, rows: { n: count }, late: drop } }]
    state: { folder: out, s3: { url: s3://lake, region: eu-west-1, credentials: { file: keys } } }
    sinks: { rows: { plugin: file, config: { directory: /out, prefix: both }, grant: { folders: { /out: ./out } } } }
  region:
    source: { generate: {} }
    time: created
    steps: [{ window: { every: 1m, rows: { n: count }, late: drop } }]
    state: { s3: { url: s3://lake/weir, credentials: { file: keys } } }
    sinks: { rows: { plugin: file, config: { directory: /out, prefix: region }, grant: { folders: { /out: ./out } } } }
  endpoint:
    source: { generate: {} }
    time: created
    steps: [{ window: { every: 1m, rows: { n: count }, late: drop } }]
    state: { s3: { url: s3://lake, endpoint: https://store.example/lake, credentials: { file: keys } } }
    sinks: { rows: { plugin: file, config: { directory: /out, prefix: endpoint }, grant: { folders: { /out: ./out } } } }
  forms:
    source: { generate: {} }
    time: created
    steps: [{ window: { every: 1m, rows: { n: count }, late: drop } }]
    state: { s3: { url: s3://lake, region: eu-west-1, credentials: { file: keys, role_arn: weir } } }
    sinks: { rows: { plugin: file, config: { directory: /out, prefix: forms }, grant: { folders: { /out: ./out } } } }
