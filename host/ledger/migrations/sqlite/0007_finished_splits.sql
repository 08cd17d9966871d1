-- The last position of each split that has ended for good. A row holds from its epoch until the one that has undone it.
CREATE TABLE finished_split (
    pipeline TEXT NOT NULL,
    split    TEXT NOT NULL,
    epoch    INTEGER NOT NULL,
    undone   INTEGER,
    place    TEXT NOT NULL,
    PRIMARY KEY (pipeline, split, epoch)
) STRICT, WITHOUT ROWID;

CREATE INDEX undone_split ON finished_split (pipeline, undone) WHERE undone IS NOT NULL;
