package weir.flink;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Files;
import java.nio.file.StandardCopyOption;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import weir.flink.testing.Checkout;
import weir.flink.testing.FileTarget;
import weir.flink.testing.OnCluster;

/** The state of released versions. Flink 2 wrote it, and an older Flink cannot read it. */
@Tag("flink-2")
class UpgradeTest extends OnCluster {
    @Test
    void aSavepointOfVersion030CommitsItsTransactionsAndAbortsTheLaterOnes() throws Exception {
        String archive = Checkout.path("tests/data/upgrade-0.3.0/flink.tar.gz").toString();
        Process tar = new ProcessBuilder("tar", "-xzf", archive, "--no-same-owner", "-C", folder.toString()).start();
        assertEquals(0, tar.waitFor());
        FileTarget target = new FileTarget(folder);
        Files.move(folder.resolve("out"), target.folder, StandardCopyOption.REPLACE_EXISTING);
        assertEquals(100, target.ids().size());
        assertEquals(4, target.pending().size());

        String register = folder.resolve("register").toUri().toString();
        job(3).from(folder.resolve("savepoint").toString())
                .start(target.sink().option("register", register).build())
                .finish(400);
        target.assertExactly(400);
    }
}
