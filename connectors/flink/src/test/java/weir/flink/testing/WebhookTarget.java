package weir.flink.testing;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.toList;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;

/** An HTTP server that keeps the first body of each idempotency key. */
public final class WebhookTarget implements Target, AutoCloseable {
    private final Map<String, String> bodies = new ConcurrentHashMap<>();
    private final AtomicInteger failuresLeft = new AtomicInteger();
    private final HttpServer server;

    public WebhookTarget() throws IOException {
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/orders", this::store);
        server.start();
    }

    /** Responds to so many requests with the status 503, and stores none of them. */
    public void failNextRequests(int count) {
        failuresLeft.set(count);
    }

    @Override
    public Map<String, String> options() {
        String address = "127.0.0.1:" + server.getAddress().getPort();
        return Map.of(
                "plugin",
                "http",
                "config.url",
                "http://" + address + "/orders",
                "config.accept_duplicates",
                "true",
                "grant.http",
                address);
    }

    @Override
    public List<String> records() {
        return bodies.values().stream().flatMap(String::lines).collect(toList());
    }

    @Override
    public List<String> pending() {
        return List.of();
    }

    @Override
    public void close() {
        server.stop(0);
    }

    private void store(HttpExchange exchange) throws IOException {
        String body = new String(exchange.getRequestBody().readAllBytes(), UTF_8);
        if (failuresLeft.getAndDecrement() > 0) {
            exchange.sendResponseHeaders(503, -1);
        } else {
            bodies.putIfAbsent(exchange.getRequestHeaders().getFirst("Idempotency-Key"), body);
            exchange.sendResponseHeaders(200, -1);
        }
        exchange.close();
    }
}
