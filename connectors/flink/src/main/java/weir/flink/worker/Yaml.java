package weir.flink.worker;

import static java.util.stream.Collectors.joining;

import java.util.List;
import java.util.Map;

/** Values of a worker's options. */
public final class Yaml {
    private Yaml() {}

    /** {@code $$} keeps a dollar sign. */
    public static String list(List<String> items) {
        return items.stream().map(item -> quoted(item.replace("${", "$${"))).collect(joining(", ", "[", "]"));
    }

    public static String map(Map<String, String> entries) {
        return entries.entrySet().stream()
                .map(entry -> quoted(entry.getKey()) + ": " + quoted(entry.getValue()))
                .collect(joining(", ", "{", "}"));
    }

    private static String quoted(String text) {
        StringBuilder out = new StringBuilder("\"");
        text.chars()
                .forEach(unit -> out.append(
                        Character.isISOControl(unit) || unit == '"' || unit == '\\'
                                ? String.format("\\x%02x", unit)
                                : String.valueOf((char) unit)));
        return out.append('"').toString();
    }
}
