package weir.flink.testing;

import static java.util.stream.Collectors.toList;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.JsonNode;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.ObjectMapper;

/** A table in a new Doris emulator. */
public final class DorisTarget implements Target {
    public static final long DAY_MS = 86_400_000;

    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final JsonNode addresses;

    public DorisTarget(Path folder) throws Exception {
        addresses = new ObjectMapper()
                .readTree(Server.shared(
                        Checkout.emulator(), "--data", folder.resolve("doris").toString()));
        post("/tables", "{\"db\":\"shop\",\"table\":\"orders\",\"columns\":[{\"name\":\"id\",\"type\":\"bigint\"}]}");
    }

    /** The {@code host:port} of the frontend. */
    public String frontend() {
        return addresses.at("/fe/0").asText();
    }

    @Override
    public Map<String, String> options() {
        String front = frontend();
        return Map.of(
                "plugin",
                "doris",
                "config.fe",
                "http://" + front,
                "config.database",
                "shop",
                "config.table",
                "orders",
                "config.user",
                "root",
                "grant.http",
                front + "," + addresses.at("/be/0").asText());
    }

    @Override
    public List<String> records() throws Exception {
        return send(request("/tables/shop/orders/rows")).lines().collect(toList());
    }

    @Override
    public List<String> pending() throws Exception {
        return labels("PREPARE", "PRECOMMITTED");
    }

    private List<String> labels(String... states) throws Exception {
        List<String> labels = new ArrayList<>();
        for (String state : states) {
            labels.addAll(new ObjectMapper()
                    .readTree(send(request("/transactions?state=" + state)))
                    .findValuesAsText("label"));
        }
        return labels;
    }

    /** Doris then has dropped its prepared transactions, and forgotten the finished ones. */
    public void letADayPass() throws Exception {
        post("/clock", "{\"advance_ms\":" + DAY_MS + "}");
        assertEquals(List.of(), pending());
        assertEquals(List.of(), labels("VISIBLE"));
    }

    /** How many faults have not fired to their end. */
    public int armedFaults() throws Exception {
        return new ObjectMapper().readTree(send(request("/faults"))).size();
    }

    /** Calls the emulator's control API. */
    public void post(String path, String json) throws Exception {
        send(request(path).header("Content-Type", "application/json").POST(HttpRequest.BodyPublishers.ofString(json)));
    }

    private HttpRequest.Builder request(String path) {
        return HttpRequest.newBuilder(
                URI.create("http://" + addresses.get("control").asText() + path));
    }

    private String send(HttpRequest.Builder request) throws Exception {
        HttpResponse<String> response = http.send(request.build(), HttpResponse.BodyHandlers.ofString());
        assertEquals(2, response.statusCode() / 100, response.body());
        return response.body();
    }
}
