-- One row for each dead letter and each sink that refused it. The sink is empty if no sink got the record.
CREATE TABLE dead_letter (
    pipeline     TEXT NOT NULL,
    letter       TEXT NOT NULL,
    sink         TEXT NOT NULL,
    epoch        INTEGER NOT NULL,
    is_repeat    INTEGER NOT NULL,
    behind_steps INTEGER NOT NULL,
    reason       TEXT NOT NULL,
    state        TEXT NOT NULL,
    PRIMARY KEY (pipeline, letter, sink)
) STRICT;

CREATE INDEX open_letter ON dead_letter (pipeline, letter) WHERE state = 'open';

-- The pipelines that may have letters without such a row.
CREATE TABLE unlisted_letters (
    pipeline    TEXT NOT NULL PRIMARY KEY,
    was_rewound INTEGER NOT NULL
) STRICT;

INSERT INTO unlisted_letters SELECT pipeline, 0 FROM pipeline;
