-- The questions that pipelines have asked an operator. `answer` is NULL while a question is open.
-- A new pipeline can ask before it has a row in `pipeline`.
CREATE TABLE question (
    pipeline TEXT NOT NULL,
    id       TEXT NOT NULL,
    body     BLOB NOT NULL,
    answer   BLOB,
    PRIMARY KEY (pipeline, id)
) STRICT;
