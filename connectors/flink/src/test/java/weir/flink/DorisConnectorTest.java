package weir.flink;

import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.table.api.bridge.java.StreamTableEnvironment;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import weir.flink.testing.DorisTarget;
import weir.flink.testing.Job;
import weir.flink.testing.OnCluster;

/**
 * Doris's own connector loads into the emulator. Its authors wrote it against a real Doris, so it shows where the
 * emulator differs from one.
 */
@Tag("flink-1")
class DorisConnectorTest extends OnCluster {
    @Test
    void aRestoreCommitsTheCheckpointsLoadsAndAbortsTheLaterOnes() throws Exception {
        DorisTarget doris = new DorisTarget(folder);
        // Doris 4.1 drops the labels of this connector's chunked loads, so that it cannot abort them after a restore.
        doris.post("/settings", "{\"dialect\":\"4.0\"}");
        Job job = job(2);
        StreamExecutionEnvironment graph = job.environment();
        StreamTableEnvironment sql = StreamTableEnvironment.create(graph);
        sql.executeSql("CREATE TABLE orders (id BIGINT) WITH ('connector' = 'doris', 'fenodes' = '" + doris.frontend()
                + "', 'table.identifier' = 'shop.orders', 'username' = 'root', 'password' = '',"
                + " 'sink.label-prefix' = 'own', 'sink.enable-2pc' = 'true', 'sink.enable-delete' = 'false',"
                + " 'sink.properties.format' = 'json', 'sink.properties.read_json_by_line' = 'true')");
        sql.createTemporaryView("numbers", job.numbers(graph));
        sql.createStatementSet()
                .addInsertSql("INSERT INTO orders SELECT * FROM numbers")
                .attachAsDataStream();
        job.start(graph).feed(1000).checkpoint();
        job.await("the first checkpoint is visible", () -> doris.ids().size() == 1000);

        job.feed(2000).await("a load is open", () -> !doris.pending().isEmpty());
        job.failAfterPrecommit(0).checkpoint();
        job.await("the restored job has loaded the rest", () -> doris.ids().size() >= 2000);

        job.feed(3000).restartJobManager();
        job.finish(4000);
        doris.assertExactly(4000);
    }
}
