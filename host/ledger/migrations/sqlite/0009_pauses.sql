-- One row for each paused pipeline, with the lease that a command holds while it changes that pipeline.
-- `holder_id` is empty while that lease is free.
CREATE TABLE pause (
    pipeline    TEXT NOT NULL PRIMARY KEY,
    is_released INTEGER NOT NULL,
    holder_id   TEXT NOT NULL,
    holder      BLOB,
    counter     INTEGER NOT NULL
) STRICT;
