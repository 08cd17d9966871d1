package weir.flink;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.util.List;
import org.apache.flink.core.io.SimpleVersionedSerializer;
import org.apache.flink.util.function.FunctionWithException;
import weir.flink.contract.WeirException;
import weir.flink.rules.Committable;
import weir.flink.rules.Committables;

/** The sink's parts of checkpoints and savepoints. */
public final class StateSerializer<T> implements SimpleVersionedSerializer<T> {
    public static final StateSerializer<String> WRITER =
            new StateSerializer<>(path -> path.getBytes(UTF_8), bytes -> new String(bytes, UTF_8));
    static final StateSerializer<Committable> COMMITTER =
            new StateSerializer<>(Committables::encode, Committables::decode);

    /** Far from the small numbers of other sinks, whose state Flink hands over if they had the same uid. */
    private static final int VERSION = 0x57_45_00_01;

    private final FunctionWithException<T, byte[], IOException> encode;
    private final FunctionWithException<byte[], T, IOException> decode;

    private StateSerializer(
            FunctionWithException<T, byte[], IOException> encode,
            FunctionWithException<byte[], T, IOException> decode) {
        this.encode = encode;
        this.decode = decode;
    }

    /** Also adds each committable that it reads to a list. */
    public static StateSerializer<Committable> collecting(List<Committable> all) {
        return new StateSerializer<>(Committables::encode, bytes -> {
            all.add(Committables.decode(bytes));
            return all.get(all.size() - 1);
        });
    }

    @Override
    public int getVersion() {
        return VERSION;
    }

    @Override
    public byte[] serialize(T state) throws IOException {
        return encode.apply(state);
    }

    @Override
    public T deserialize(int version, byte[] bytes) throws IOException {
        if (version != VERSION) {
            throw new WeirException(
                    "flink-state",
                    "the restored state is from a newer Weir, or from another kind of sink. Use the jar that wrote it, or give this sink a new uid");
        }
        return decode.apply(bytes);
    }
}
