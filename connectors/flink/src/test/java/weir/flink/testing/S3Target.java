package weir.flink.testing;

import static java.util.stream.Collectors.toList;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import weir.flink.rules.Ids;

/** A new bucket of MinIO. */
public final class S3Target implements Target {
    /** As in scripts/s3.sh. */
    static final String ACCESS_KEY = "KEYOFTHETESTS";

    static final String SECRET_KEY = "SecretOfTheTests";

    private final String address =
            "127.0.0.1:" + Server.shared("scripts/s3.sh", "serve", "minio").split(" ", -1)[0];

    private final String rclone = Server.output("scripts/s3.sh", "rclone").get(0);
    private final String bucket = "b" + Ids.random();

    public S3Target() throws Exception {
        rclone("mkdir");
    }

    @Override
    public Map<String, String> options() {
        return Map.of(
                "plugin",
                "s3",
                "config.url",
                "s3://" + bucket,
                "config.endpoint",
                "http://" + address,
                "config.credentials.access_key",
                ACCESS_KEY,
                "config.credentials.secret_key",
                SECRET_KEY,
                "config.prefix",
                "orders",
                "config.settle",
                "1s",
                "grant.http",
                address);
    }

    @Override
    public List<String> records() throws Exception {
        return rclone("cat", "--include=*.jsonl");
    }

    @Override
    public List<String> pending() throws Exception {
        return rclone("backend", "list-multipart-uploads").stream()
                .filter(line -> line.contains("\"Key\""))
                .collect(toList());
    }

    /** The empty environment and config keep the user's own keys from it. */
    private List<String> rclone(String... words) throws Exception {
        List<String> command = new ArrayList<>(List.of("env", "-i", rclone, "--config=/dev/null"));
        command.addAll(List.of(words));
        String keys = "access_key_id=" + ACCESS_KEY + ",secret_access_key=" + SECRET_KEY;
        command.add(":s3,provider=Minio,endpoint='http://" + address + "'," + keys + ":" + bucket);
        return Server.output(command.toArray(String[]::new));
    }
}
