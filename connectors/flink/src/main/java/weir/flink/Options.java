package weir.flink;

import static java.util.stream.Collectors.joining;

import java.io.IOException;
import java.io.Serializable;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.apache.flink.api.common.TaskInfo;
import weir.flink.contract.WeirException;
import weir.flink.rules.Policy;
import weir.flink.worker.PluginFile;
import weir.flink.worker.Program;
import weir.flink.worker.Setup;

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
            "folder",
            "drop-unreadable",
            "yaml");
    private static final List<String> GROUPS = List.of("config.", "grant.", "limits.", "dead-letter.", "kafka.");

    final Policy policy;
    private final String binary;
    private final String cache;
    private final TreeMap<String, String> forWorker;
    private final TreeMap<String, PluginFile> files = new TreeMap<>();

    Options(Map<String, String> options, ClassLoader resources) throws IOException {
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
                        "there is no option `" + key + "`. For a key of the plugin, write `config." + key + "`");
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

    /** A list for the worker. The quotes keep commas and brackets in the items, and {@code $$} keeps a dollar sign. */
    static String list(String... items) {
        return Arrays.stream(items)
                .map(item -> "'" + item.replace("'", "''").replace("${", "$${") + "'")
                .collect(joining(", ", "[", "]"));
    }

    /** Runs on a TaskManager. */
    Program program() throws IOException {
        return new Program(binary, cache);
    }

    /** Runs on a TaskManager, and fetches the plugins' files. */
    Setup setup(TaskInfo task, boolean hasIds, ClassLoader resources) throws IOException {
        Map<String, String> options = new TreeMap<>(forWorker);
        if (!files.isEmpty()) {
            options.put("plugins", PluginFile.install(files.values(), resources));
        }
        return new Setup(
                policy.pipeline,
                policy.sink,
                task.getIndexOfThisSubtask(),
                task.getNumberOfParallelSubtasks(),
                hasIds,
                options);
    }
}
