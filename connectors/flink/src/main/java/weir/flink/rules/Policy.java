package weir.flink.rules;

import java.io.Serializable;
import java.util.List;
import java.util.Map;
import java.util.Set;
import weir.flink.contract.WeirException;

/** The options that the rules obey. */
public final class Policy implements Serializable {
    /** The options that only the rules read. The worker reads {@code delivery}, too. */
    public static final Set<String> KEYS =
            Set.of("name", "sink-name", "register", "fork", "sweep", "skip", "move", "repeatable");

    private static final long serialVersionUID = 1;
    private static final String NAME = "[a-z0-9][a-z0-9_-]{0,62}";
    private static final String NAME_IN_WORDS = "up to 63 of a-z, 0-9, `_` and `-`, with a letter or digit first";
    private static final String FAMILY_IN_WORDS = "the id of a job family, as the error or the log shows it";

    public final String pipeline;
    public final String sink;
    public final boolean atLeastOnce;
    /** This field and the next four are null without their option. */
    public final String register;

    private final String fork;
    private final String sweep;
    private final String skip;
    /** Names the move of a pipeline from its hosts. */
    final String move;
    /** Whether an earlier job may have started at the same offsets. */
    final boolean repeatable;

    /** Checks the options in {@link #KEYS}, of which {@code name} and {@code sink-name} are required. */
    public Policy(Map<String, String> options) throws WeirException {
        pipeline = checked(options, "name", NAME, NAME_IN_WORDS);
        sink = checked(options, "sink-name", NAME, NAME_IN_WORDS);
        if (pipeline == null || sink == null) {
            throw new WeirException("flink-option", "the sink needs the option `name`, such as `orders`");
        }
        String delivery =
                checked(options, "delivery", "exactly-once|at-least-once", "`exactly-once` or `at-least-once`");
        atLeastOnce = "at-least-once".equals(delivery);
        register = checked(options, "register", "/.*|[a-zA-Z][a-zA-Z0-9+.-]*:/.*", "an absolute path or a URI");
        fork = checked(options, "fork", listOf(Ids.FORM), FAMILY_IN_WORDS);
        sweep = checked(options, "sweep", listOf(Ids.FORM), FAMILY_IN_WORDS);
        skip = checked(options, "skip", listOf(Ids.FORM + ":[0-9]{1,18}"), "FAMILY:EPOCH, as the error shows it");
        move = checked(options, "move", "[0-9a-f]*", "the id that `weir flink submit` gives it");
        repeatable = "true".equals(options.get("repeatable"));
        if (swept().stream().anyMatch(this::forks)) {
            throw new WeirException(
                    "flink-option",
                    "`sweep` and `fork` list the same family. Remove `sweep` until you have restored this job from a state of its own");
        }
    }

    private static String checked(Map<String, String> options, String key, String form, String inWords)
            throws WeirException {
        String value = options.get(key);
        if (value != null && !value.matches(form)) {
            throw new WeirException(
                    "flink-option", "the option `" + key + "` is `" + value + "`, but must be " + inWords);
        }
        return value;
    }

    /** Whether the operator has given up this epoch's lost and unknown transactions. */
    boolean skips(String family, long epoch) {
        return items(skip).stream()
                .anyMatch(item ->
                        item.startsWith(family + ":") && epoch <= Long.parseLong(item.substring(family.length() + 1)));
    }

    boolean forks(String family) {
        return items(fork).contains(family);
    }

    List<String> swept() {
        return items(sweep);
    }

    /** Each sink has its own family, so the advice keeps those that the option has already. */
    String forkAlso(String family) {
        return also(fork, family);
    }

    String sweepAlso(String family) {
        return also(sweep, family);
    }

    String skipAlso(String family, long epoch) {
        return also(skip, family + ":" + epoch);
    }

    private static String also(String list, String item) {
        return list == null ? item : list + "," + item;
    }

    private static String listOf(String form) {
        return form + "(," + form + ")*";
    }

    private static List<String> items(String list) {
        return list == null ? List.of() : List.of(list.split(",", -1));
    }
}
