-- The records that `weir replay` has taken for one sink, in one format.
CREATE TABLE replay_queue (
    queue     TEXT NOT NULL PRIMARY KEY,
    pipeline  TEXT NOT NULL,
    sink      TEXT NOT NULL,
    format    TEXT NOT NULL,
    records   INTEGER NOT NULL,
    delivered INTEGER NOT NULL,
    calls     INTEGER NOT NULL
) STRICT;

-- A row goes once it is delivered.
CREATE TABLE replay_record (
    queue  TEXT NOT NULL REFERENCES replay_queue,
    number INTEGER NOT NULL,
    body   BLOB NOT NULL,
    PRIMARY KEY (queue, number)
) STRICT;

-- A row stays, so that no letter is taken twice.
CREATE TABLE replay_letter (
    pipeline TEXT NOT NULL,
    sink     TEXT NOT NULL,
    letter   TEXT NOT NULL,
    hash     TEXT NOT NULL,
    PRIMARY KEY (pipeline, sink, letter)
) STRICT;
