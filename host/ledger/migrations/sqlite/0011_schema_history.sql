-- The schemas that a pipeline's change events have had, and the reasons why its copies may differ from their source.
CREATE TABLE schema_history (
    pipeline TEXT NOT NULL PRIMARY KEY REFERENCES pipeline,
    body     BLOB NOT NULL
) STRICT;
