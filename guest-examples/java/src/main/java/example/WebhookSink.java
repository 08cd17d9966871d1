package example;

import com.eclipsesource.json.Json;
import java.io.IOException;
import java.net.URI;
import java.util.List;
import java.util.Map;
import weir.Abi;
import weir.Http;
import weir.Profile;
import weir.Sink;
import weir.SinkException;

/** An at-least-once sink. It posts each batch to a server that has no transactions. */
public final class WebhookSink implements Sink {
    private static final String CONFIG_SCHEMA = """
            {
              "type": "object",
              "properties": {
                "url": {"type": "string", "pattern": "^https?://", "description": "Receives the lines."}
              },
              "required": ["url"],
              "additionalProperties": false
            }
            """;

    private URI url;

    public static void main(String[] arguments) {
        Abi.register(new WebhookSink());
    }

    @Override
    public Description describe() {
        return new Description(
                "webhook-java",
                "0.1.0",
                "Posts each batch as lines.",
                CONFIG_SCHEMA,
                Guarantee.AT_LEAST_ONCE,
                "empty/1",
                List.of(new Need("wasi:http/outgoing-handler", "It sends requests to `url`.")));
    }

    @Override
    public Profile open(String config, Format format) {
        url = URI.create(Json.parse(config).asObject().get("url").asString());
        // The query may contain a token, and Weir stores the target's name.
        return new Profile(url.getScheme() + "://" + url.getRawAuthority() + url.getRawPath());
    }

    @Override
    public void begin(String label) {}

    @Override
    public List<Rejection> invoke(String label, List<byte[]> values) throws IOException {
        Lines lines = new Lines(values);
        Http.Response response = Http.send("POST", url, Map.of("content-type", "application/x-ndjson"), lines.text());
        int status = response.status();
        if (status / 100 == 2) {
            return lines.rejections();
        }
        String message = "the server responded with status " + status + ": " + response.body();
        boolean isTemporary = status == 408 || status == 429 || status >= 500;
        throw isTemporary ? SinkException.unavailable(message) : SinkException.refused(message);
    }

    /** The server has already confirmed each batch, so nothing is left to flush. */
    @Override
    public byte[] precommit(String label) {
        return new byte[0];
    }

    @Override
    public Verdict commit(String label, byte[] handle) {
        return Verdict.COMMITTED;
    }

    /** The sink cannot take a request back. Weir sends the records again, which duplicates them. */
    @Override
    public void abort(String label) {}
}
