package weir.flink;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import weir.flink.testing.FileTarget;
import weir.flink.testing.Job;
import weir.flink.testing.OnCluster;

/** For write.sh. Leaves 100 committed records, 100 that a savepoint has decided, and 100 that are only prepared. */
class WriteSavepoint extends OnCluster {
    @Test
    void write() throws Exception {
        Path left = Path.of(System.getProperty("weir.left"));
        FileTarget target = new FileTarget(folder);
        Job job = job(2).start(target.sink().build());
        job.feed(100).checkpoint().await("all is committed", () -> target.ids().size() == 100);
        String savepoint = job.feed(200).savepoint();
        job.feed(300).savepoint();
        job.cancel();
        assertEquals(4, target.pending().size());
        Files.move(Path.of(savepoint.substring("file:".length())), left.resolve("savepoint"));
        Files.move(folder.resolve("checkpoints/weir"), left.resolve("register"));
        Files.move(target.folder, left.resolve("out"));
    }
}
