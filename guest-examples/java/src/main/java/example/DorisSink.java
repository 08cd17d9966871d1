package example;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.eclipsesource.json.Json;
import com.eclipsesource.json.JsonObject;
import com.eclipsesource.json.ParseException;
import java.io.IOException;
import java.net.URI;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import weir.Abi;
import weir.Http;
import weir.Profile;
import weir.Sink;
import weir.SinkException;

/** An exactly-once sink for Apache Doris. Each transaction is one Stream Load with two-phase commit. */
public final class DorisSink implements Sink {
    private static final String CONFIG_SCHEMA = """
            {
              "type": "object",
              "properties": {
                "fe": {"type": "string", "pattern": "^https?://[^/@]+$", "description": "A frontend, as http://HOST:PORT."},
                "database": {"type": "string", "pattern": "^[A-Za-z0-9_-]+$"},
                "table": {"type": "string", "pattern": "^[A-Za-z0-9_-]+$"},
                "user": {"type": "string"},
                "password": {"type": "string"},
                "max_load_bytes": {"type": "integer", "minimum": 1, "maximum": 2147483647,
                  "description": "The size at which a load ends. The default is 1 GiB."},
                "settle_ms": {"type": "integer", "minimum": 0, "maximum": 3600000,
                  "description": "How late a request can reach Doris. The default is a minute."}
              },
              "required": ["fe", "database", "table", "user"],
              "additionalProperties": false
            }
            """;
    /** Doris's default for {@code stream_load_default_precommit_timeout_second}. */
    private static final int PRECOMMIT_TIMEOUT_SECONDS = 3600;
    /** Doris's default for {@code streaming_label_keep_max_second}. */
    private static final int LABEL_KEEP_SECONDS = 12 * 3600;

    private static final byte[] NO_BODY = new byte[0];

    private String databaseUrl;
    private String table;
    private String authorization;
    /** The load of the open transaction, or null. */
    private Http.Upload load;

    private String loadLabel;
    private long loadRows;

    public static void main(String[] arguments) {
        Abi.register(new DorisSink());
    }

    @Override
    public Description describe() {
        return new Description(
                "doris-java",
                "0.1.0",
                "Loads JSON records into a Doris table, with Stream Load's two-phase commit.",
                CONFIG_SCHEMA,
                Guarantee.EXACTLY_ONCE,
                "label-and-txn-id/1",
                List.of(new Need("wasi:http/outgoing-handler", "It sends requests to `fe` and to the backends.")));
    }

    @Override
    public Profile open(String config, Format format) {
        if (format != Format.JSON) {
            throw SinkException.refused("the sink takes only JSON records; set `format: json` in the source");
        }
        JsonObject options = Json.parse(config).asObject();
        databaseUrl = options.getString("fe", "") + "/api/" + options.getString("database", "");
        table = options.getString("table", "");
        String login = options.getString("user", "") + ":" + options.getString("password", "");
        authorization = "Basic " + Base64.getEncoder().encodeToString(login.getBytes(UTF_8));
        return new Profile(databaseUrl + "/" + table)
                .maxTransactionBytes(options.getInt("max_load_bytes", 1 << 30))
                .preparedLifetimeSeconds(PRECOMMIT_TIMEOUT_SECONDS)
                .labelsKeptSeconds(LABEL_KEEP_SECONDS)
                .settleMillis(options.getInt("settle_ms", 60_000));
    }

    /** Starts a Stream Load under Weir's label, so that any process can find and abort it after a crash. */
    @Override
    public void begin(String label) throws IOException {
        if (!loadState(label).equals("UNKNOWN")) {
            throw SinkException.conflict("Doris already has a load with the label " + label);
        }
        Map<String, String> headers = new HashMap<>();
        headers.put("authorization", authorization);
        headers.put("expect", "100-continue");
        headers.put("label", label);
        headers.put("two_phase_commit", "true");
        // Without this header, Doris 4.1 replaces the label of a streamed load.
        headers.put("group_commit", "off_mode");
        headers.put("format", "json");
        headers.put("read_json_by_line", "true");
        headers.put("strict_mode", "true");
        // A streamed body cannot be sent twice, so a request without a body asks the frontend for a backend.
        URI frontend = URI.create(databaseUrl + "/" + table + "/_stream_load");
        Http.Response response = Http.send("PUT", frontend, headers, NO_BODY);
        if (!response.isRedirect()) {
            throw failure("the frontend did not redirect the load", response.body());
        }
        load = Http.upload("PUT", response.location(frontend), headers);
        loadLabel = label;
        loadRows = 0;
    }

    /** Streams the records to the backend, so a transaction need not fit into memory. */
    @Override
    public List<Rejection> invoke(String label, List<byte[]> values) throws IOException {
        Lines lines = new Lines(values);
        if (!openLoad(label).write(lines.text())) {
            throw failure("the load has ended early", finishLoad(label).toString());
        }
        loadRows += values.size() - lines.rejections().size();
        return lines.rejections();
    }

    /** Ends the load. Doris then holds the rows as PRECOMMITTED, and the checkpoint stores their transaction id. */
    @Override
    public byte[] precommit(String label) throws IOException {
        JsonObject reply = finishLoad(label);
        if (!reply.getString("Status", "").equals("Success")) {
            throw failure("the load has failed", reply.toString());
        }
        long loadedRows = reply.getLong("NumberLoadedRows", 0);
        if (loadedRows != loadRows) {
            throw SinkException.badData("Doris has loaded " + loadedRows + " rows from " + loadRows + " records");
        }
        return (label + " " + reply.get("TxnId").asLong()).getBytes(UTF_8);
    }

    @Override
    public Verdict commit(String label, byte[] handle) throws IOException {
        String text = new String(handle, UTF_8);
        if (!text.startsWith(label + " ")) {
            throw SinkException.broken("the handle does not belong to the transaction " + label);
        }
        return switch (loadState(label)) {
            case "VISIBLE" -> Verdict.ALREADY_COMMITTED;
            // For example, the precommit has timed out. Weir writes the records again.
            case "ABORTED" -> Verdict.LOST;
            // Doris has forgotten the label, which does not prove a commit. Weir stops, and asks the operator.
            case "UNKNOWN" -> Verdict.UNKNOWN;
            default -> commitById(text.substring(label.length() + 1));
        };
    }

    private Verdict commitById(String transactionId) throws IOException {
        JsonObject reply = twoPhase("commit", "txn_id", transactionId);
        if (reply.getString("status", "").equals("Success")) {
            return Verdict.COMMITTED;
        }
        String message = reply.getString("msg", "");
        if (message.contains("is already committed") || message.contains("is already visible")) {
            return Verdict.ALREADY_COMMITTED;
        }
        throw failure("the commit has failed", reply.toString());
    }

    @Override
    public void abort(String label) throws IOException {
        if (load != null && loadLabel.equals(label)) {
            load.cancel();
            load = null;
        }
        // Doris also reports an error if there is nothing to abort, so the label's state decides.
        JsonObject reply = twoPhase("abort", "label", label);
        switch (loadState(label)) {
            case "ABORTED", "UNKNOWN" -> {}
            case "VISIBLE" -> throw SinkException.conflict("the transaction " + label + " is already committed");
            default -> throw failure("the abort has failed", reply.toString());
        }
    }

    private Http.Upload openLoad(String label) {
        if (load == null || !loadLabel.equals(label)) {
            throw SinkException.broken("the transaction " + label + " is not open");
        }
        return load;
    }

    private JsonObject finishLoad(String label) throws IOException {
        Http.Upload finished = openLoad(label);
        load = null;
        return parse(finished.finish());
    }

    /** Commits or aborts a transaction. {@code header} is {@code txn_id} or {@code label}. */
    private JsonObject twoPhase(String operation, String header, String value) throws IOException {
        Map<String, String> headers = Map.of("authorization", authorization, "txn_operation", operation, header, value);
        return parse(Http.sendAndFollow("PUT", URI.create(databaseUrl + "/_stream_load_2pc"), headers, NO_BODY));
    }

    /** Returns PREPARE, PRECOMMITTED, COMMITTED, VISIBLE, ABORTED or UNKNOWN. */
    private String loadState(String label) throws IOException {
        URI url = URI.create(databaseUrl + "/get_load_state?label=" + label);
        JsonObject reply = parse(Http.sendAndFollow("GET", url, Map.of("authorization", authorization), NO_BODY));
        if (reply.getInt("code", -1) != 0) {
            throw failure("cannot get the state of the label " + label, reply.toString());
        }
        return reply.get("data").asString();
    }

    /** Doris responds with the status 200 even after a failure, and describes the outcome in a JSON object. */
    private static JsonObject parse(Http.Response response) {
        if (response.status() != 200) {
            throw failure("Doris responded with status " + response.status(), response.body());
        }
        try {
            return Json.parse(response.body()).asObject();
        } catch (ParseException | UnsupportedOperationException invalid) {
            throw failure("the response is not a JSON object", response.body());
        }
    }

    private static SinkException failure(String what, String reply) {
        String message = what + ": " + reply;
        if (reply.contains("DATA_QUALITY_ERROR")) {
            return SinkException.badData(message);
        }
        for (String phrase : List.of("Access denied", "Unauthorized", "unknown database", "table not found")) {
            if (reply.contains(phrase)) {
                return SinkException.refused(message);
            }
        }
        return SinkException.unavailable(message);
    }
}
