-- Small facts that later hosts must obey, such as the split of a refused part.
CREATE TABLE note (
    pipeline TEXT NOT NULL REFERENCES pipeline,
    body     TEXT NOT NULL,
    PRIMARY KEY (pipeline, body)
) STRICT;
