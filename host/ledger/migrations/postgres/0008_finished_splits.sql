-- The last position of each split that has ended for good. A row holds from its epoch until the one that has undone it.
CREATE TABLE finished_split (
    pipeline TEXT COLLATE "C" NOT NULL,
    split    TEXT COLLATE "C" NOT NULL,
    epoch    BIGINT NOT NULL,
    undone   BIGINT,
    place    TEXT NOT NULL,
    PRIMARY KEY (pipeline, split, epoch)
);

CREATE INDEX undone_split ON finished_split (pipeline, undone) WHERE undone IS NOT NULL;
