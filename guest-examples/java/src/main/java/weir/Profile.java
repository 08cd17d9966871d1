package weir;

/** What an opened sink tells Weir about its target, and the limits that it asks for. */
public final class Profile {
    final String target;
    // In each of these fields, 0 means that the sink has not set it.
    int maxTransactionRecords;
    int maxTransactionBytes;
    int preparedLifetimeSeconds;
    int labelsKeptSeconds;
    int settleMillis;

    /** Takes a name for the target, without credentials. It must stay the same for the same place. */
    public Profile(String target) {
        this.target = target;
    }

    /** Makes Weir start a checkpoint before a transaction has more records. */
    public Profile maxTransactionRecords(int records) {
        maxTransactionRecords = records;
        return this;
    }

    /** Makes Weir start a checkpoint before the values in a transaction have more bytes. */
    public Profile maxTransactionBytes(int bytes) {
        maxTransactionBytes = bytes;
        return this;
    }

    /** Says how long the target keeps a prepared transaction. The default is for ever. */
    public Profile preparedLifetimeSeconds(int seconds) {
        preparedLifetimeSeconds = seconds;
        return this;
    }

    /** Says how long the target remembers the label of a finished transaction. The default is for ever. */
    public Profile labelsKeptSeconds(int seconds) {
        labelsKeptSeconds = seconds;
        return this;
    }

    /** Says how long a request can still take effect after its sender has crashed. Weir then aborts once more. */
    public Profile settleMillis(int millis) {
        settleMillis = millis;
        return this;
    }
}
