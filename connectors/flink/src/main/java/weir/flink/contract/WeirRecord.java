package weir.flink.contract;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/**
 * The record that a serializer fills. The sink reuses this object, and copies the arrays before it calls the serializer
 * again.
 */
public final class WeirRecord {
    public static final long NO_TIMESTAMP = Long.MIN_VALUE;

    private final List<String> headerNames = new ArrayList<>();
    private final List<byte[]> headerValues = new ArrayList<>();
    private byte[] value;
    private byte[] key;
    private long timestamp = NO_TIMESTAMP;
    private String split = "";
    private String place = "";
    private long number;
    private long lastVersion;
    private boolean skipped;

    /** Sets the value, without a line feed at its end. Null is a tombstone, which most sinks reject. */
    public WeirRecord value(byte[] value) {
        this.value = value;
        return this;
    }

    public byte[] value() {
        return value;
    }

    public WeirRecord key(byte[] key) {
        this.key = key;
        return this;
    }

    public byte[] key() {
        return key;
    }

    /** Milliseconds since 1970. By default, a record has Flink's timestamp, if there is one. */
    public WeirRecord timestamp(long timestamp) {
        this.timestamp = timestamp;
        return this;
    }

    public long timestamp() {
        return timestamp;
    }

    /** Adds a header. Its value may be null. */
    public WeirRecord header(String name, byte[] value) {
        headerNames.add(Objects.requireNonNull(name, "a header needs a name"));
        headerValues.add(value);
        return this;
    }

    public List<String> headerNames() {
        return headerNames;
    }

    public List<byte[]> headerValues() {
        return headerValues;
    }

    /**
     * Sets an id that names this record for ever, also in a replay. Consecutive numbers of one split share a batch, so
     * many gaps are slow.
     */
    public WeirRecord id(String split, long number) {
        if (split.isEmpty() || number < 0) {
            throw new IllegalArgumentException("a record's id needs a split and a number from 0");
        }
        this.split = split;
        this.number = number;
        return this;
    }

    /** Empty if the record has no id. */
    public String split() {
        return split;
    }

    public long number() {
        return number;
    }

    /** Sets a readable name of the split, for dead letters and messages. */
    public WeirRecord place(String place) {
        this.place = Objects.requireNonNull(place);
        return this;
    }

    public String place() {
        return place;
    }

    /** For a Kafka source with versions: the last one of the split before this record. */
    public WeirRecord lastVersion(long version) {
        lastVersion = version;
        return this;
    }

    public long lastVersion() {
        return lastVersion;
    }

    /** Writes nothing for this element. */
    public void skip() {
        skipped = true;
    }

    public boolean isSkipped() {
        return skipped;
    }

    /** Empties the record for the next element. */
    public void clear() {
        value = null;
        key = null;
        timestamp = NO_TIMESTAMP;
        skipped = false;
        if (!split.isEmpty() || !place.isEmpty()) {
            split = "";
            place = "";
            number = 0;
            lastVersion = 0;
        }
        if (!headerNames.isEmpty()) {
            headerNames.clear();
            headerValues.clear();
        }
    }
}
