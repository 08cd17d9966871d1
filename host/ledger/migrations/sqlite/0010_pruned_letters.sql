-- For a dead letter behind steps: the source's number of the record that it came from, or -1 if that is unknown.
ALTER TABLE dead_letter ADD COLUMN source_record INTEGER NOT NULL DEFAULT -1;
-- How many rewinds have gone back before the dead letter's record, and the epoch of the last one.
ALTER TABLE dead_letter ADD COLUMN rewinds INTEGER NOT NULL DEFAULT 0;
ALTER TABLE dead_letter ADD COLUMN rewound_at INTEGER NOT NULL DEFAULT 0;

CREATE INDEX closed_letter ON dead_letter (pipeline, epoch) WHERE state = 'closed';

-- A dead letter in this range of a split's records is replayed or discarded, unless it has a row in `dead_letter`.
CREATE TABLE pruned_letters (
    pipeline     TEXT NOT NULL,
    split        TEXT NOT NULL,
    first_record INTEGER NOT NULL,
    last_record  INTEGER NOT NULL,
    PRIMARY KEY (pipeline, split)
) STRICT;
