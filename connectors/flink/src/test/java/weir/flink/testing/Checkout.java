package weir.flink.testing;

import java.nio.file.Path;
import java.util.Objects;

/** The places that scripts/flink-connector.sh names. */
public final class Checkout {
    private Checkout() {}

    public static Path path(String relative) {
        return Path.of(property("weir.root")).resolve(relative);
    }

    /** The cache of compiled plugins that all of Weir's tests share. */
    public static String compiled() {
        return property("weir.compiled");
    }

    static String emulator() {
        return property("weir.emulator");
    }

    private static String property(String name) {
        return Objects.requireNonNull(System.getProperty(name), "run the tests with `make test-flink`");
    }
}
