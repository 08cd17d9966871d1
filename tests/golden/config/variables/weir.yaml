# A string with a variable works where a string is allowed.
ledger: sqlite://${NAME}.db
pipelines:
  orders:
    source: { generate: { records: "${RECORDS}" } }
    checkpoint: { interval: "${INTERVAL}", bytes: "${SIZE}" }
    restart: { attempts: "${ATTEMPTS}" }
    sinks: { n: { plugin: "${PLUGIN}" } }
