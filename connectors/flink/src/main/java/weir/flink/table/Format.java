package weir.flink.table;

import static java.util.stream.Collectors.toSet;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.apache.flink.api.common.serialization.SerializationSchema;
import org.apache.flink.configuration.ConfigOption;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.connector.format.EncodingFormat;
import org.apache.flink.table.data.RowData;
import org.apache.flink.table.factories.DynamicTableFactory;
import org.apache.flink.table.factories.FactoryUtil;
import org.apache.flink.table.factories.SerializationFormatFactory;
import org.apache.flink.types.RowKind;

/** One of Flink's formats, with the defaults that Weir's sinks expect. */
final class Format {
    /** Each applies to the formats that have the option. By itself, Flink writes the decimal 100 as 1E+2. */
    private static final Map<String, String> DEFAULTS = Map.of(
            "encode.decimal-as-plain-number", "true",
            "write-bigdecimal-in-scientific-notation", "false",
            "null-literal", "\\N");
    /** With other values than these, a sink could not read the fields of a CSV row. */
    private static final Map<String, String> PLAIN_CSV = Map.of(
            "field-delimiter",
            ",",
            "quote-character",
            "\"",
            "disable-quote-character",
            "false",
            "escape-character",
            "");

    final EncodingFormat<SerializationSchema<RowData>> encoding;
    private final String name;
    private final Map<String, String> settings = new HashMap<>();

    /** Removes the format's options from {@code options}. Their keys begin with {@code prefix}, its name and a dot. */
    Format(DynamicTableFactory.Context context, String name, String prefix, Map<String, String> options) {
        this.name = name;
        SerializationFormatFactory factory =
                FactoryUtil.discoverFactory(context.getClassLoader(), SerializationFormatFactory.class, name);
        Set<String> known = Stream.concat(factory.requiredOptions().stream(), factory.optionalOptions().stream())
                .map(ConfigOption::key)
                .collect(toSet());
        String start = prefix + name + ".";
        for (String key : List.copyOf(options.keySet())) {
            if (key.startsWith(start)) {
                String own = key.substring(start.length());
                if (known.stream().noneMatch(option -> own.equals(option) || own.startsWith(option + "."))) {
                    throw WeirTableFactory.wrong(
                            "there is no option `" + key + "`. The format takes " + new TreeSet<>(known));
                }
                settings.put(own, options.remove(key));
            }
        }
        DEFAULTS.forEach(settings::putIfAbsent);
        encoding = factory.createEncodingFormat(context, Configuration.fromMap(settings));
    }

    /** False for a format such as {@code debezium-json}, whose records say what has changed. */
    boolean isInsertOnly() {
        return encoding.getChangelogMode().containsOnly(RowKind.INSERT);
    }

    /** Whether a record has one field for each column. */
    boolean hasPlainFields() {
        return name.equals(inContract());
    }

    /** What the records are, in the words of Weir's contract. */
    String inContract() {
        if (name.equals("csv")) {
            boolean isPlain = PLAIN_CSV.entrySet().stream()
                    .allMatch(plain -> settings.getOrDefault(plain.getKey(), plain.getValue())
                            .equals(plain.getValue()));
            return isPlain ? "csv" : "lines";
        }
        return name.equals("json") || name.endsWith("-json") ? "json" : "opaque";
    }
}
