-- One row for each paused pipeline, with the lease that a command holds while it changes that pipeline.
-- `holder_id` is empty while that lease is free.
CREATE TABLE pause (
    pipeline    TEXT COLLATE "C" NOT NULL PRIMARY KEY,
    is_released BIGINT NOT NULL,
    holder_id   TEXT COLLATE "C" NOT NULL,
    holder      BYTEA,
    counter     BIGINT NOT NULL
);
