package weir.flink.worker;

import java.util.Map;
import weir.flink.rules.Store;

/** What a worker opens its plugins with. */
public final class Setup {
    final String pipeline;
    final String sink;
    final int lane;
    final int lanes;
    /** Whether split and number name each record for ever. */
    final boolean hasIds;
    /** They still hold their variables, which only the worker resolves. */
    final Map<String, String> options;

    /** Lists and deletes the spools of a deferred sink. */
    final Store store;

    public Setup(
            String pipeline,
            String sink,
            int lane,
            int lanes,
            boolean hasIds,
            Map<String, String> options,
            Store store) {
        this.store = store;
        this.pipeline = pipeline;
        this.sink = sink;
        this.lane = lane;
        this.lanes = lanes;
        this.hasIds = hasIds;
        this.options = options;
    }
}
