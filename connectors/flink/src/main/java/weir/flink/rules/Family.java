package weir.flink.rules;

import weir.flink.contract.WeirException;

/** A family's folder: {@code <register>/<pipeline>.<sink>/<family>}. This path is a writer's only state. */
public final class Family {
    /** The folder that holds all families of the sink. */
    final String parent;

    final String id;

    Family(String parent, String id) {
        this.parent = parent;
        this.id = id;
    }

    /** Reads a path from Flink's state. The option {@code register} replaces its root. */
    static Family stored(String path, Policy policy) throws WeirException {
        int last = path.lastIndexOf('/');
        String parent = path.substring(0, last);
        if (!owner(path).equals(owner(policy))) {
            throw new WeirException(
                    "flink-state",
                    "the state belongs to " + owner(path) + ", and this is " + owner(policy)
                            + ". Restore this sink's own state. If you have only renamed it, set the options `name` and `sink-name` to the old names");
        }
        if (policy.register != null) {
            parent = join(policy.register, owner(path));
        }
        return new Family(parent, path.substring(last + 1));
    }

    /** The folder in which this job would start a family. */
    static String parent(Policy policy, Checkpoints checkpoints) {
        String root = policy.register != null ? policy.register : join(checkpoints.folder, "weir");
        return join(root, owner(policy));
    }

    public static String owner(Policy policy) {
        return policy.pipeline + "." + policy.sink;
    }

    /** The pipeline and the sink that a path names. */
    public static String owner(String path) {
        int last = path.lastIndexOf('/');
        return path.substring(path.lastIndexOf('/', last - 1) + 1, last);
    }

    static String join(String folder, String name) {
        return folder.endsWith("/") ? folder + name : folder + "/" + name;
    }

    String path() {
        return join(parent, id);
    }
}
