-- The history of the configurations that hosts have run, in the format of the host. Only the holder of the lease writes it.
CREATE TABLE configurations (
    one  INTEGER PRIMARY KEY CHECK (one = 1),
    body BYTEA   NOT NULL
);
