import java.net.InetSocketAddress;
import java.util.HashMap;
import java.util.Map;
import org.apache.iceberg.aws.AwsClientFactories;
import org.apache.iceberg.jdbc.JdbcCatalog;
import org.apache.iceberg.rest.RESTCatalog;
import org.apache.iceberg.rest.RESTCatalogAdapter;
import org.apache.iceberg.rest.RESTCatalogServlet;
import org.eclipse.jetty.ee10.servlet.ServletContextHandler;
import org.eclipse.jetty.ee10.servlet.ServletHolder;
import org.eclipse.jetty.server.Server;

/** Iceberg's own REST catalog. Its stock launcher would listen on all addresses. Arguments: PORT FOLDER STORE_URL. */
final class Catalog {
    public static void main(String[] args) throws Exception {
        Map<String, String> settings = settings("jdbc:sqlite:" + args[1] + "/catalog.db", args[2]);
        try (var store = AwsClientFactories.from(settings).s3()) {
            if (store.listBuckets().buckets().stream().noneMatch(bucket -> bucket.name().equals("iceberg"))) {
                store.createBucket(request -> request.bucket("iceberg"));
            }
        }
        // Like most catalogs, it then creates no namespace by itself.
        settings.putAll(Map.of("clients", "1", "warehouse", "s3://iceberg", "jdbc.strict-mode", "true"));
        JdbcCatalog tables = new JdbcCatalog();
        tables.initialize("tables", settings);
        ServletContextHandler handler = new ServletContextHandler();
        handler.addServlet(new ServletHolder(new RESTCatalogServlet(new RESTCatalogAdapter(tables))), "/*");
        handler.getServletHandler().setDecodeAmbiguousURIs(true);
        Server server = new Server(new InetSocketAddress("127.0.0.1", Integer.parseInt(args[0])));
        server.setHandler(handler);
        server.start();
        System.out.println("ready");
    }

    static RESTCatalog client(String url, String store) {
        RESTCatalog client = new RESTCatalog();
        client.initialize("client", settings(url, store));
        return client;
    }

    /** The keys are those of scripts/s3.sh. */
    private static Map<String, String> settings(String uri, String store) {
        return new HashMap<>(Map.of(
                "uri", uri,
                "rest-metrics-reporting-enabled", "false",
                "io-impl", "org.apache.iceberg.aws.s3.S3FileIO",
                "client.region", "us-east-1",
                "s3.endpoint", store,
                "s3.path-style-access", "true",
                "s3.access-key-id", "KEYOFTHETESTS",
                "s3.secret-access-key", "SecretOfTheTests"));
    }
}
