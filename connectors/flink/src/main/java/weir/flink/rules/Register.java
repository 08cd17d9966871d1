package weir.flink.rules;

import static java.util.stream.Collectors.joining;
import static java.util.stream.Collectors.toList;

import java.io.IOException;
import java.util.List;
import java.util.Optional;
import weir.flink.contract.Label;
import weir.flink.contract.Plugins;
import weir.flink.rules.Entry.Kind;

/**
 * The files of one family. If they are lost, so are the clean-up and the guards. Records are lost only with the spools of a
 * deferred sink.
 */
final class Register {
    private static final String VOID = ".void";

    final Family family;
    private final Store store;

    Register(Store store, Family family) {
        this.store = store;
        this.family = family;
    }

    List<String> names() throws IOException {
        return store.list(family.path());
    }

    /** The entries of one kind among the names of a listing. */
    static List<Entry> entries(List<String> names, Kind kind) {
        return names.stream()
                .flatMap(name -> Entry.parse(name).stream())
                .filter(entry -> entry.kind == kind)
                .collect(toList());
    }

    boolean has(Label label, Kind kind) throws IOException {
        return store.exists(path(new Entry(label, kind).name()));
    }

    /** Writes the file, with a line for the target of each part. */
    void add(Label label, Kind kind, List<String> targets) throws IOException {
        String text = targets.stream().map(target -> escape(target) + "\n").collect(joining());
        store.write(path(new Entry(label, kind).name()), text);
    }

    /** The targets that a file names. Empty if the file is gone, and an empty list if a crash has cut it off. */
    Optional<List<String>> targets(Entry entry) throws IOException {
        return store.read(path(entry.name()))
                .map(text -> text.endsWith("\n")
                        ? text.lines().map(Register::unescape).collect(toList())
                        : List.<String>of());
    }

    void remove(Label label, Kind kind) throws IOException {
        remove(new Entry(label, kind).name());
    }

    void remove(String name) throws IOException {
        store.delete(path(name));
    }

    /** Whether this label's writer has committed this epoch or a later one. It commits them in order. */
    boolean confirms(Label label) throws IOException {
        return entries(names(), Kind.DONE).stream()
                .anyMatch(done -> done.label.writer.equals(label.writer) && done.label.epoch >= label.epoch);
    }

    /** The folder in which the workers of a deferred sink keep their files. Each name begins with a label and a dot. */
    String spools() {
        return path("spools");
    }

    /** Deletes all files that the workers have stored for a transaction. */
    void removeSpools(Label label) throws IOException {
        for (String name : store.list(spools())) {
            if (name.startsWith(label.at(Plugins.SINK) + ".")
                    || name.startsWith(label.at(Plugins.DEAD_LETTERS) + ".")) {
                store.delete(Family.join(spools(), name));
            }
        }
    }

    /** The text of a file that is no entry. */
    Optional<String> note(String name) throws IOException {
        return store.exists(path(name)) ? store.read(path(name)) : Optional.empty();
    }

    void addNote(String name, String text) throws IOException {
        store.write(path(name), text);
    }

    /** Notes that this checkpoint of this job will never complete. */
    void addVoid(String jobKey, long checkpoint) throws IOException {
        store.write(voidPath(jobKey, checkpoint), "");
    }

    boolean hasVoid(String jobKey, long checkpoint) throws IOException {
        return store.exists(voidPath(jobKey, checkpoint));
    }

    static boolean isVoid(String name) {
        return name.endsWith(VOID);
    }

    private String voidPath(String jobKey, long checkpoint) {
        return path(jobKey + "-" + checkpoint + VOID);
    }

    private String path(String name) {
        return Family.join(family.path(), name);
    }

    private static String escape(String target) {
        return target.replace("%", "%25").replace("\n", "%0A").replace("\r", "%0D");
    }

    private static String unescape(String line) {
        return line.replace("%0D", "\r").replace("%0A", "\n").replace("%25", "%");
    }
}
