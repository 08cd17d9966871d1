package weir.flink;

import java.io.IOException;
import java.io.Serializable;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.apache.flink.util.function.FunctionWithException;
import org.slf4j.LoggerFactory;
import weir.flink.contract.PluginException;
import weir.flink.contract.WeirException;
import weir.flink.rules.Policy;
import weir.flink.worker.PluginFile;
import weir.flink.worker.Program;
import weir.flink.worker.Setup;
import weir.flink.worker.Traffic;
import weir.flink.worker.Worker;

/** A sink's options, divided between the rules, the start of a worker, and the worker itself. */
final class Options implements Serializable {
    private static final long serialVersionUID = 1;
    private static final Set<String> FOR_WORKER = Set.of(
            "plugin",
            "sha256",
            "plugins",
            "delivery",
            "format",
            "columns",
            "steps",
            "types",
            "updates",
            "folder",
            "drop-unreadable",
            "resolve",
            "on-migration",
            "yaml");
    private static final List<String> GROUPS =
            List.of("config.", "grant.", "limits.", "dead-letter.", "set-aside.", "kafka.", "types.");

    final Policy policy;
    /** Options that a worker gets only if its plugin opens with them. Null in the graph of an older job. */
    private final TreeMap<String, String> preferred;

    private final String binary;
    private final String cache;
    private final TreeMap<String, String> forWorker;
    private final TreeMap<String, PluginFile> files = new TreeMap<>();

    Options(Map<String, String> options, Map<String, String> preferred, ClassLoader resources) throws IOException {
        this.preferred = new TreeMap<>(preferred);
        forWorker = new TreeMap<>(options);
        binary = forWorker.remove("binary");
        cache = forWorker.remove("cache");
        if (!forWorker.containsKey("plugin")) {
            throw new WeirException(
                    "flink-option", "the sink needs the option `plugin`, such as `file` or `orders.wasm`");
        }
        findFiles(resources);
        forWorker.putIfAbsent("sink-name", forWorker.get("plugin").toLowerCase(Locale.ROOT));
        policy = new Policy(forWorker);
        forWorker.keySet().removeAll(Policy.KEYS);
        for (String key : forWorker.keySet()) {
            if (!FOR_WORKER.contains(key) && GROUPS.stream().noneMatch(key::startsWith)) {
                throw new WeirException(
                        "flink-option",
                        "there is no option `" + key + "`. For a plugin option, write `config." + key + "`");
            }
        }
    }

    /** Replaces each plugin's file by its name. {@code plugin.NAME} brings a further one, such as a step. */
    private void findFiles(ClassLoader resources) throws IOException {
        for (String key : List.copyOf(forWorker.keySet())) {
            boolean isFurther = key.startsWith("plugin.");
            if ((isFurther || key.equals("plugin") || key.equals("dead-letter.plugin"))
                    && forWorker.get(key).endsWith(PluginFile.ENDING)) {
                PluginFile file = new PluginFile(forWorker.remove(key), resources);
                PluginFile namesake = files.put(file.name, file);
                if (namesake != null && !namesake.hasSameContent(file)) {
                    throw new WeirException(
                            "flink-option", "two plugins have the name `" + file.name + "`. Rename one of the files");
                }
                if (!isFurther) {
                    forWorker.put(key, file.name);
                }
            }
        }
        if (!files.isEmpty() && forWorker.containsKey("plugins")) {
            throw new WeirException(
                    "flink-option", "with the option `plugins`, write each plugin's name without a folder and `.wasm`");
        }
    }

    /** Fetches the plugins' files, and starts a writer's worker, or without {@code traffic} a committer's. */
    Worker start(int lane, int lanes, boolean hasIds, Optional<Traffic> traffic) throws IOException {
        Program program = new Program(binary, cache);
        Map<String, String> options = new TreeMap<>(forWorker);
        if (!files.isEmpty()) {
            // In a task's thread, this is the job's class loader. A committer's context does not offer it.
            options.put(
                    "plugins",
                    PluginFile.install(files.values(), Thread.currentThread().getContextClassLoader()));
        }
        FunctionWithException<Map<String, String>, Worker, IOException> start = all -> {
            Setup setup = new Setup(policy.pipeline, policy.sink, lane, lanes, hasIds, all, new FlinkStore());
            return traffic.isPresent()
                    ? Worker.writer(program, setup, traffic.get())
                    : Worker.committer(program, setup);
        };
        if (preferred != null && !preferred.isEmpty()) {
            try {
                Map<String, String> all = new TreeMap<>(preferred);
                all.putAll(options);
                return start.apply(all);
            } catch (PluginException e) {
                if (e.mayRetry()) {
                    throw e;
                }
                LoggerFactory.getLogger(Options.class)
                        .warn("{} continues without {}: {}", policy.pipeline, preferred, e.getMessage());
            }
        }
        return start.apply(options);
    }
}
