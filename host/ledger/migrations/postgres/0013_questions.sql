-- The questions that pipelines have asked an operator. `answer` is NULL while a question is open.
-- A new pipeline can ask before it has a row in `pipeline`.
CREATE TABLE question (
    pipeline TEXT  COLLATE "C" NOT NULL,
    id       TEXT  COLLATE "C" NOT NULL,
    body     BYTEA NOT NULL,
    answer   BYTEA,
    PRIMARY KEY (pipeline, id)
);
