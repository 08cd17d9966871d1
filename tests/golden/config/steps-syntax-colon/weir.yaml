pipelines:
  orders:
    steps:
      - map: . = { "id": .id }
