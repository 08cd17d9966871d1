package weir.flink;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static weir.flink.testing.Errors.assertContains;
import static weir.flink.testing.Errors.assertError;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.flink.util.InstantiationUtil;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import weir.flink.testing.Checkout;
import weir.flink.testing.FaultyFiles;
import weir.flink.testing.FileTarget;
import weir.flink.testing.Job;
import weir.flink.testing.OnCluster;
import weir.flink.testing.WebhookTarget;
import weir.flink.testing.Workers;

/** Each mistake gives one coded error, on the client or in Flink's exception. */
class MistakesTest extends OnCluster {
    private WeirSinkBuilder<Long> sink;

    @BeforeEach
    void prepareSink() throws IOException {
        sink = new FileTarget(folder).sink();
    }

    @ParameterizedTest
    @CsvSource({
        "execution.checkpointing.interval,, flink-mode, need checkpoints",
        "execution.checkpointing.mode, AT_LEAST_ONCE, flink-mode, mode: EXACTLY_ONCE",
        "execution.checkpointing.checkpoints-after-tasks-finish, false, flink-mode, after the end of the input",
        "execution.runtime-mode, BATCH, flink-mode, STREAMING",
        "execution.runtime-mode, AUTOMATIC, flink-mode, STREAMING",
        "execution.checkpointing.dir,, flink-register, `register`"
    })
    void theClientRefusesAMode(String key, String value, String code, String words) {
        var graph = job(1).set(key, value).environment();
        graph.fromSequence(0, 1).sinkTo(sink.build());
        assertError(code, graph::getStreamGraph, words);
    }

    @ParameterizedTest
    @ValueSource(strings = {"1.19.3", "1.20.0", "1.20.1", "2.0.0", "2.0-preview1"})
    void aFlinkThatCommitsEarlyIsRefused(String version) throws IOException {
        assertError("flink-version", () -> Modes.checkVersion(version));
        for (String good : new String[] {"1.20.2", "1.20.10-vendor", "2.0.1", "2.1.0", "3.0-SNAPSHOT", "<unknown>"}) {
            Modes.checkVersion(good);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "directory, /out, flink-option, `config.directory`",
        "name, My Orders, flink-option, a-z",
        "delivery, once, flink-option, `at-least-once`",
        "register, here, flink-option, absolute",
        "sweep, ../.., flink-option, a job family",
        "skip, 7, flink-option, FAMILY:EPOCH",
        "plugin, absent.wasm, flink-plugin, no such resource",
        "plugin, /absent/orders.wasm, flink-plugin, /absent/orders.wasm"
    })
    void theClientRefusesAnOption(String key, String value, String code, String words) {
        assertError(code, sink.option(key, value)::build, words);
    }

    /** The job would restart for ever, but ends at the first attempt. */
    @ParameterizedTest
    @CsvSource({
        "config.prefx, orders, config-plugin-refuses, write `prefix`",
        "config.header, perhaps, config-plugin-refuses, `true` or `false`",
        "config.prefix, ${WEIR_TEST_UNSET}, config-missing-variable, WEIR_TEST_UNSET",
        "plugin, fiel, config-plugin-missing, fiel",
        "binary, /absent/weir, flink-binary, /absent/weir"
    })
    void aNewJobEndsAtAWrongOption(String key, String value, String code, String words) throws Exception {
        assertError(code, endless().start(sink.option(key, value).build())::awaitFailure, words);
    }

    @Test
    void aMissingGrantIsNamed() throws Exception {
        WeirSink<Long> ungranted = WeirSink.<Long>builder()
                .name("orders")
                .plugin("file")
                .option("cache", Checkout.compiled())
                .option("config.directory", "/out")
                .option("config.prefix", "orders")
                .option("grant.env.TZ", "UTC")
                .serializer((id, record) -> record.skip())
                .build();
        assertError("config-grant-missing", endless().start(ungranted)::awaitFailure, "folders");
    }

    @Test
    void aDeferredSinkIsRefusedWithoutRetainedCheckpoints() throws Exception {
        try (WebhookTarget target = new WebhookTarget()) {
            Job job = endless().start(target.sink().build());
            assertError("flink-mode", job::awaitFailure, "a deferred sink", "RETAIN_ON_CANCELLATION");
        }
    }

    @Test
    void aSecretStaysOutOfTheGraphAndTheError() throws Exception {
        Path secret = Files.writeString(folder.resolve("password"), "not a prefix!");
        WeirSink<Long> built =
                sink.option("config.prefix", "${file:" + secret + "}").build();
        assertFalse(new String(InstantiationUtil.serializeObject(built), UTF_8).contains("not a prefix!"));
        String error = assertThrows(Exception.class, endless().start(built)::awaitFailure)
                .getMessage();
        assertContains(error, "error[", "prefix");
        assertFalse(error.contains("not a prefix!"), error);
    }

    @Test
    void aPluginThatHasChangedSinceTheSubmissionIsRefused() throws Exception {
        Path plugin = Files.writeString(folder.resolve("orders.wasm"), "as on the client");
        WeirSink<Long> built = sink.plugin(plugin.toString()).build();
        Files.writeString(plugin, "as on a TaskManager");
        assertError("flink-plugin", endless().start(built)::awaitFailure, "has changed");
    }

    @Test
    void aDeadWorkerFailsItsTask() throws Exception {
        Job job = job(1).restarts(0).start(sink.build()).feed(10);
        Workers.kill();
        assertError("flink-worker", job::awaitFailure, "writer 0 of orders.file", "exit code 137");
    }

    @Test
    void anUnsharedRegisterIsNamed() throws Exception {
        Job job = job(2).restarts(Integer.MAX_VALUE)
                .start(sink.option("register", faultyRegister() + FaultyFiles.UNSHARED)
                        .clock(new QuickClock())
                        .build());
        job.await("five minutes have passed", () -> {
            QuickClock.advance(60_000);
            return job.hasEnded();
        });
        assertError("flink-register", job::awaitFailure, "Do all TaskManagers share");
    }

    @Test
    void aRejectedRecordWithoutADeadLetterSinkFailsTheJob() throws Exception {
        Job job = job(1).restarts(0)
                .start(sink.serializer((id, record) -> record.value(null)).build());
        assertError("record-rejected", job.allow(1)::awaitFailure, "null");
    }

    @Test
    void aRecordThatFitsNoFrameIsRefused() throws Exception {
        Job job = job(1).restarts(0)
                .start(sink.serializer((id, record) -> record.value(new byte[64 << 20]))
                        .build());
        assertError("flink-record", job.allow(1)::awaitFailure, "63 MiB");
    }

    @Test
    void theStateOfAnotherSinkIsRefused() {
        assertError(
                "flink-state", () -> sink.build().getCommittableSerializer().deserialize(1, new byte[8]), "new uid");
    }

    private Job endless() {
        return job(1).restarts(Integer.MAX_VALUE);
    }
}
