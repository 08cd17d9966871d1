# ClickHouse's official image, for the test in README.md. Not a setup for data that matters.
services:
  clickhouse:
    image: clickhouse/clickhouse-server:${CLICKHOUSE_VERSION:-25.8}
    ports: ["127.0.0.1:8123:8123"]
    environment:
      CLICKHOUSE_USER: weir
      CLICKHOUSE_PASSWORD: a-password-of-clickhouse
    ulimits:
      nofile: 262144
    healthcheck:
      test: ["CMD", "wget", "--quiet", "--spider", "http://127.0.0.1:8123/ping"]
      interval: 2s
      retries: 60
