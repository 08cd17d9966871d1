package example;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.eclipsesource.json.Json;
import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import weir.Abi;
import weir.Folder;
import weir.Profile;
import weir.Sink;
import weir.SinkException;

/** An exactly-once sink. A transaction is a hidden file, and the commit renames it. */
public final class FileSink implements Sink {
    private static final String CONFIG_SCHEMA = """
            {
              "type": "object",
              "properties": {"directory": {"type": "string", "description": "A granted folder."}},
              "required": ["directory"],
              "additionalProperties": false
            }
            """;

    private Folder folder;

    public static void main(String[] arguments) {
        Abi.register(new FileSink());
    }

    @Override
    public Description describe() {
        return new Description(
                "files-java",
                "0.1.0",
                "Writes each transaction as a file of lines.",
                CONFIG_SCHEMA,
                Guarantee.EXACTLY_ONCE,
                "file-name/1",
                List.of(new Need("wasi:filesystem/preopens", "It writes into `directory`.")));
    }

    @Override
    public Profile open(String config, Format format) {
        String directory = Json.parse(config).asObject().get("directory").asString();
        folder = Folder.granted(directory);
        return new Profile(directory);
    }

    @Override
    public void begin(String label) throws IOException {
        if (folder.exists(hidden(label)) || folder.exists(visible(label))) {
            throw SinkException.conflict("the transaction " + label + " already has a file");
        }
        folder.create(hidden(label));
    }

    @Override
    public List<Rejection> invoke(String label, List<byte[]> values) throws IOException {
        Lines lines = new Lines(values);
        folder.append(hidden(label), lines.text());
        return lines.rejections();
    }

    @Override
    public byte[] precommit(String label) throws IOException {
        folder.sync(hidden(label));
        folder.sync();
        return hidden(label).getBytes(UTF_8);
    }

    @Override
    public Verdict commit(String label, byte[] handle) throws IOException {
        if (!Arrays.equals(handle, hidden(label).getBytes(UTF_8))) {
            throw SinkException.broken("the handle does not belong to the transaction " + label);
        }
        boolean renamed = folder.renameIfExists(hidden(label), visible(label));
        folder.sync();
        if (renamed) {
            return Verdict.COMMITTED;
        }
        // A reader may have removed the visible file, so a missing file does not prove a loss.
        return folder.exists(visible(label)) ? Verdict.ALREADY_COMMITTED : Verdict.UNKNOWN;
    }

    @Override
    public void abort(String label) throws IOException {
        folder.deleteIfExists(hidden(label));
        if (folder.exists(visible(label))) {
            throw SinkException.conflict("the transaction " + label + " is already committed");
        }
    }

    private static String hidden(String label) {
        return "." + label;
    }

    private static String visible(String label) {
        return label + ".jsonl";
    }
}
