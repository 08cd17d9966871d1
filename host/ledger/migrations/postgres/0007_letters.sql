-- One row for each dead letter and each sink that refused it. The sink is empty if no sink got the record.
CREATE TABLE dead_letter (
    pipeline     TEXT COLLATE "C" NOT NULL,
    letter       TEXT COLLATE "C" NOT NULL,
    sink         TEXT COLLATE "C" NOT NULL,
    epoch        BIGINT NOT NULL,
    is_repeat    BIGINT NOT NULL,
    behind_steps BIGINT NOT NULL,
    reason       TEXT COLLATE "C" NOT NULL,
    state        TEXT COLLATE "C" NOT NULL,
    PRIMARY KEY (pipeline, letter, sink)
);

CREATE INDEX open_letter ON dead_letter (pipeline, letter) WHERE state = 'open';

-- The pipelines that may have letters without such a row.
CREATE TABLE unlisted_letters (
    pipeline    TEXT COLLATE "C" NOT NULL PRIMARY KEY,
    was_rewound BIGINT NOT NULL
);

INSERT INTO unlisted_letters SELECT pipeline, 0 FROM pipeline;
