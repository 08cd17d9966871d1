package weir.flink.contract;

import java.io.IOException;
import java.util.List;
import java.util.OptionalLong;

/**
 * A sink and its optional dead-letter sink, which are called parts. A plugin's error is a {@link PluginException}. An
 * interrupt ends any call with an {@link java.io.InterruptedIOException}.
 */
public interface Plugins {
    int SINK = 0;
    int DEAD_LETTERS = 1;

    /** One for each part. */
    List<Profile> profiles();

    /** Names the next transaction. Each part begins it at its target with the first record. */
    void begin(Label label) throws IOException;

    /** The same, with the schema of {@link PluginException#awaited}. */
    default void begin(Label label, String awaited) throws IOException {
        begin(label);
    }

    /** Copies the record. An error may concern earlier records of the transaction. */
    void write(WeirRecord record) throws IOException;

    /** Prepares the parts that got records, which may be none. */
    List<Prepared> precommit() throws IOException;

    Verdict commit(Label label, Prepared prepared) throws IOException;

    void abort(Label label, int part) throws IOException;

    /** Returns the milliseconds until the next call, if the part needs one. Another thread may call this. */
    OptionalLong tick(int part, boolean last) throws IOException;

    /** Sets the folder in which the following calls store and find the spools of a deferred sink. */
    default void keepSpoolsIn(String folder) {}

    /** Whether this part is a deferred sink. */
    default boolean isDeferred(int part) {
        return part < profiles().size() && profiles().get(part).isDeferred;
    }

    /** Whether this part writes to the target with this name. */
    default boolean writesTo(int part, String target) {
        return part < profiles().size() && profiles().get(part).isKnownAs(target);
    }
}
