ledger: sqlite://weir.db
lease: { period: 1s }
plugins: "PLUGINS"
pipelines:
  p:
    source:
      file: { path: "in/*.jsonl", format: json, follow: true, poll: 200ms }
    lanes: 2
    checkpoint: { interval: 200ms, records: 100 }
    steps:
      - filter: .customer.country != "FR"
      - map: |
          .cents = to_int(to_float!(.price) * 100)
          .note = upcase!(.note)
      - format: { to: csv, columns: [id, customer.country, customer, cents, price, note, gift, '"a.b"'] }
      - map: .again = true
    sinks:
      out: { plugin: file, config: { directory: /out, prefix: orders }, grant: { folders: { /out: ./out } } }
