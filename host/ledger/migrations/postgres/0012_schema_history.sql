-- The schemas that a pipeline's change events have had, and the reasons why its copies may differ from their source.
CREATE TABLE schema_history (
    pipeline TEXT  COLLATE "C" PRIMARY KEY REFERENCES pipeline,
    body     BYTEA NOT NULL
);
