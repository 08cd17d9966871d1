package weir.flink.testing;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.toList;

import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.util.List;
import java.util.Map;
import weir.flink.rules.Ids;

/** A new table in Iceberg's own catalog. The sink creates it. */
public final class IcebergTarget implements Target {
    private final String table = "shop.t" + Ids.random();
    private final String store;
    private final String catalog;
    private final String engine;

    public IcebergTarget() throws IOException {
        String port = Server.shared("scripts/s3.sh", "serve", "minio").split(" ", -1)[0];
        store = "http://127.0.0.1:" + port;
        catalog = Server.shared("scripts/iceberg.sh", "serve", store);
        engine = Server.shared("scripts/iceberg.sh", "engine", catalog, store);
    }

    @Override
    public Map<String, String> options() {
        return Map.of(
                "plugin",
                "iceberg",
                "config.catalog",
                catalog,
                "config.table",
                table,
                "config.endpoint",
                store,
                "config.credentials.access_key",
                S3Target.ACCESS_KEY,
                "config.credentials.secret_key",
                S3Target.SECRET_KEY,
                "config.columns.id",
                "long",
                "grant.http",
                (catalog + "," + store).replace("http://", ""));
    }

    @Override
    public List<String> records() throws IOException {
        return ask("rows");
    }

    @Override
    public List<String> pending() throws IOException {
        return ask("orphans");
    }

    private List<String> ask(String order) throws IOException {
        URI place = URI.create(engine + "/" + table + "/" + order);
        try (InputStream answer = place.toURL().openStream()) {
            return new String(answer.readAllBytes(), UTF_8).lines().collect(toList());
        }
    }
}
