ledger: sqlite://${SCRATCH}/weir.db
plugins: ${PLUGINS}
pipelines:
  orders:
    source: { generate: {} }
    steps:
      - filter: .quantity >= 3
      - filter: .country = "DE"
      - map: |
          .buyer = del(.customer)
          # Größe
          .salt = "${SECRET}"; .seen = now()
      - map: ".a = \"x\"\n.b = upcas(.a)"
      - map: .a = ${SECRET}
      - map: |
          if true {
      - { plugin: vrl, config: { map: .a = nothing } }
      - { plugin: vrl, config: { mapp: .a = 1 } }
      - plugin: file
      - plugin: vlr
    sinks: { out: { plugin: file, config: { directory: /out, prefix: rows }, grant: { folders: { /out: "${SCRATCH}" } } } }
