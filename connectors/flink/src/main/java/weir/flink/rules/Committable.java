package weir.flink.rules;

/** Work that waits in Flink's state until its checkpoint has completed: a {@link Commit} or a {@link Sweep}. */
public abstract class Committable {
    /** The path of the family's folder. */
    public final String family;

    final long epoch;

    Committable(String family, long epoch) {
        this.family = family;
        this.epoch = epoch;
    }
}
