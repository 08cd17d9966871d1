package weir.flink.worker;

/** The kinds of frames that a worker takes. */
enum Request {
    HELLO(1),
    OPEN(2),
    BEGIN(3),
    BATCH(4),
    PRECOMMIT(5),
    COMMIT(6),
    ABORT(7),
    TICK(8),
    LOGIN(9),
    /** Gets no response. */
    FILE_RESULT(10);

    final int kind;

    Request(int kind) {
        this.kind = kind;
    }
}
