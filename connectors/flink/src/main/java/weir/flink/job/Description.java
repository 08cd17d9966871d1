package weir.flink.job;

import static java.util.stream.Collectors.joining;

import java.io.IOException;
import java.io.InputStream;
import java.io.Serializable;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.TreeMap;
import java.util.regex.Pattern;
import weir.flink.contract.WeirException;

/** The pipeline, as {@code weir flink submit} has written it down. */
final class Description implements Serializable {
    private static final long serialVersionUID = 1;

    private final Properties values = new Properties();

    Description(Path file) throws IOException {
        try (InputStream in = Files.newInputStream(file)) {
            values.load(in);
        }
        if (!required("version").equals("1")) {
            throw misfit("has the version " + required("version"));
        }
    }

    Optional<String> optional(String key) {
        return Optional.ofNullable(values.getProperty(key));
    }

    String required(String key) throws WeirException {
        return optional(key).orElseThrow(() -> misfit("lacks `" + key + "`"));
    }

    boolean says(String key) {
        return optional(key).orElse("").equals("true");
    }

    /** The connector's options for one sink, without the files of plugins. */
    Map<String, String> sink(String name) throws WeirException {
        Map<String, String> options = new TreeMap<>(Map.of(
                "name", required("pipeline"), "sink-name", name, "repeatable", String.valueOf(says("repeatable"))));
        options.putAll(below("sink." + name + "."));
        return options;
    }

    /** Matches the names of the topics. */
    Pattern topics() throws WeirException {
        Optional<String> pattern = optional("pattern");
        return Pattern.compile(
                pattern.isPresent()
                        ? pattern.get()
                        : list("topics").stream().map(Pattern::quote).collect(joining("|")));
    }

    List<String> list(String key) throws WeirException {
        return List.of(required(key).split(",", -1));
    }

    /** The values whose keys have this prefix, without it. */
    Map<String, String> below(String prefix) {
        Map<String, String> found = new TreeMap<>();
        for (String key : values.stringPropertyNames()) {
            if (key.startsWith(prefix)) {
                found.put(key.substring(prefix.length()), values.getProperty(key));
            }
        }
        return found;
    }

    private static WeirException misfit(String problem) {
        return new WeirException(
                "flink-binary",
                "the job's description " + problem + ". Use `weir` and `weir-flink.jar` of the same version");
    }
}
