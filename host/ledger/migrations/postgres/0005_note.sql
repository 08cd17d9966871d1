-- Small facts that later hosts must obey, such as the split of a refused part.
CREATE TABLE note (
    pipeline TEXT COLLATE "C" NOT NULL REFERENCES pipeline,
    body     TEXT COLLATE "C" NOT NULL,
    PRIMARY KEY (pipeline, body)
);
