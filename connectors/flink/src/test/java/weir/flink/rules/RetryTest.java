package weir.flink.rules;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import weir.flink.contract.PluginException;

class RetryTest {
    @Test
    void progressKeepsThePauseShortAndRenewsThePatience() throws IOException {
        Clock clock = new World().clock;
        AtomicInteger calls = new AtomicInteger();
        Retry.Call<Void> commit = () -> {
            if (calls.incrementAndGet() > 4000) {
                return null;
            }
            throw new PluginException("plugin-unavailable", "commit", true, 0, "no response").afterProgress(true);
        };
        Retry.patiently(clock, "commit", commit);
        assertEquals(4000 * 100, clock.nowMs());
    }
}
