-- The history of the configurations that hosts have run, in the format of the host. Only the holder of the lease writes it.
CREATE TABLE configurations (
    one  INTEGER NOT NULL PRIMARY KEY CHECK (one = 1),
    body BLOB    NOT NULL
) STRICT;
