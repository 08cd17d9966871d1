CREATE TABLE orders (
  id UInt64,
  customer String,
  product String,
  quantity UInt32,
  price Decimal(10, 2),
  created DateTime('UTC')
)
ENGINE = MergeTree
PARTITION BY toYYYYMM(created)
ORDER BY id
-- ClickHouse needs this window to drop a repeated insert.
SETTINGS non_replicated_deduplication_window = 10000
