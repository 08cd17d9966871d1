package weir.flink;

import java.io.IOException;
import java.util.Map;
import java.util.Optional;
import weir.flink.contract.Plugins;
import weir.flink.rules.Policy;
import weir.flink.worker.Worker;

/** A sink outside of any job, for {@code weir flink}. Its worker starts when it is first needed. */
public final class LocalSink implements AutoCloseable {
    private final Options options;
    private Worker worker;

    public LocalSink(Map<String, String> options) throws IOException {
        this.options = new Options(options, Map.of(), getClass().getClassLoader());
    }

    public Policy policy() {
        return options.policy;
    }

    public Plugins committer() throws IOException {
        if (worker == null) {
            worker = options.start(0, 1, true, Optional.empty());
        }
        return worker;
    }

    @Override
    public void close() {
        if (worker != null) {
            worker.close();
        }
    }
}
