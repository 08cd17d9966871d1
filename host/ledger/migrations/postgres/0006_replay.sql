-- The records that `weir replay` has taken for one sink, in one format.
CREATE TABLE replay_queue (
    queue     TEXT COLLATE "C" NOT NULL PRIMARY KEY,
    pipeline  TEXT COLLATE "C" NOT NULL,
    sink      TEXT COLLATE "C" NOT NULL,
    format    TEXT COLLATE "C" NOT NULL,
    records   BIGINT NOT NULL,
    delivered BIGINT NOT NULL,
    calls     BIGINT NOT NULL
);

-- A row goes once it is delivered.
CREATE TABLE replay_record (
    queue  TEXT COLLATE "C" NOT NULL REFERENCES replay_queue,
    number BIGINT NOT NULL,
    body   BYTEA NOT NULL,
    PRIMARY KEY (queue, number)
);

-- A row stays, so that no letter is taken twice.
CREATE TABLE replay_letter (
    pipeline TEXT COLLATE "C" NOT NULL,
    sink     TEXT COLLATE "C" NOT NULL,
    letter   TEXT COLLATE "C" NOT NULL,
    hash     TEXT COLLATE "C" NOT NULL,
    PRIMARY KEY (pipeline, sink, letter)
);
