package weir.flink.testing;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.toList;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Runs the checkout's scripts and programs. */
final class Server {
    private static final Map<List<String>, String> ADDRESSES = new HashMap<>();

    private Server() {}

    /** Starts the server at its first use, and returns the line with its address. It ends with the JVM. */
    static String shared(String... command) throws IOException {
        if (!ADDRESSES.containsKey(List.of(command))) {
            Process server = start(command);
            stopAtExit(server);
            String line = reader(server.getInputStream()).readLine();
            assertNotNull(line, command[0] + " did not start");
            ADDRESSES.put(List.of(command), line);
        }
        return ADDRESSES.get(List.of(command));
    }

    private static void stopAtExit(Process server) {
        // `Process.destroy` would also close the pipes, and a script that cleans up may write to them.
        Runnable stop = () -> {
            server.toHandle().destroy();
            server.onExit().join();
        };
        try {
            Runtime.getRuntime().addShutdownHook(new Thread(stop));
        } catch (IllegalStateException isExiting) {
            stop.run();
            throw isExiting;
        }
    }

    /** The lines that a command prints. */
    static List<String> output(String... command) throws IOException, InterruptedException {
        Process process = start(command);
        String text = new String(process.getInputStream().readAllBytes(), UTF_8);
        assertEquals(0, process.waitFor(), command[0]);
        return text.lines().filter(line -> !line.isEmpty()).collect(toList());
    }

    private static Process start(String... command) throws IOException {
        List<String> words = new ArrayList<>(List.of(command));
        if (command[0].contains("/")) {
            words.set(0, Checkout.path(command[0]).toString());
        }
        Process process = new ProcessBuilder(words).start();
        // If a server inherited stderr and outlived the JVM, Maven would wait for it for ever.
        Thread errors =
                new Thread(() -> reader(process.getErrorStream()).lines().forEach(System.err::println));
        errors.setDaemon(true);
        errors.start();
        return process;
    }

    private static BufferedReader reader(InputStream stream) {
        return new BufferedReader(new InputStreamReader(stream, UTF_8));
    }
}
