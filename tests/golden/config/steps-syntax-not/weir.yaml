pipelines:
  orders:
    steps:
      - filter: !includes(["DE"], .country)
