package weir;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.teavm.backend.wasm.runtime.WasmSupport;
import org.teavm.interop.Export;

/**
 * Exports a {@link Sink} as {@code weir:sink/sink@0.3.0}, in the canonical ABI of the component model.
 *
 * <p>Weir passes up to 16 numbers directly, and more than that through a pointer. Each result is a pointer. The offsets
 * follow from the order of the fields in the contract's {@code types.wit}.
 */
@SuppressWarnings("EnumOrdinal") // The ABI encodes an enum as its ordinal.
public final class Abi {
    private static final String SINK = "weir:sink/sink@0.3.0#";
    /** The size of the largest {@code result}, which is that of {@code open}. */
    private static final int RESULT_BYTES = 68;

    private static Sink registered;

    private Abi() {}

    /** Sets the plugin's sink. Call this from {@code main}. */
    public static void register(Sink sink) {
        registered = sink;
    }

    private static Sink sink() {
        if (registered == null) {
            Memory.fixGarbageCollector();
            // Weir never calls `_start`, so the first call runs `main`. Do not use `runWithoutArgs`: it
            // corrupts the heap when WASI provides no program name, as in a plugin.
            WasmSupport.runWithArgs(new String[0]);
        }
        return registered;
    }

    @Export(name = SINK + "describe")
    static int describe() {
        Sink.Description description = sink().describe();
        int result = Memory.allocateZeroed(60);
        Memory.putString(result, description.name());
        Memory.putString(result + 8, description.version());
        Memory.putString(result + 16, description.summary());
        Memory.putString(result + 24, description.summary()); // documentation
        Memory.putString(result + 32, description.configSchema());
        Memory.putInt(result + 40, description.guarantee().ordinal());
        Memory.putString(Memory.putList(result + 44, 1, 8), description.handleFormat());
        int item = Memory.putList(result + 52, description.needs().size(), 16);
        for (Sink.Need need : description.needs()) {
            Memory.putString(item, need.wasiInterface());
            Memory.putString(item + 8, need.reason());
            item += 16;
        }
        return result;
    }

    @Export(name = SINK + "open")
    static int open(int setup) {
        String config = Memory.getString(setup + 40);
        int format = Memory.getByte(setup + 28);
        return respond(address -> putProfile(address, sink().open(config, Sink.Format.values()[format])));
    }

    private static void putProfile(int address, Profile profile) {
        Memory.putString(address, profile.target);
        Memory.putByte(address + 8, 1); // ends
        putUnlessZero(address + 20, profile.preparedLifetimeSeconds);
        Memory.putInt(address + 28, profile.settleMillis);
        putUnlessZero(address + 40, profile.labelsKeptSeconds);
        Memory.putByte(address + 48, 1); // gaps
        Memory.putInt(address + 52, profile.maxTransactionRecords);
        Memory.putInt(address + 56, profile.maxTransactionBytes);
    }

    /** Writes an {@code option<u32>}. */
    private static void putUnlessZero(int address, int value) {
        Memory.putByte(address, value == 0 ? 0 : 1);
        Memory.putInt(address + 4, value);
    }

    @Export(name = SINK + "begin")
    static int begin(int labelAddress, int labelSize, long epoch, int repair) {
        String label = Memory.string(labelAddress, labelSize);
        return respond(_ -> sink().begin(label));
    }

    @Export(name = SINK + "invoke")
    static int invoke(int arguments) {
        String label = Memory.getString(arguments);
        List<byte[]> values = values(arguments + 8);
        return respond(list -> {
            List<Sink.Rejection> rejections = sink().invoke(label, values);
            int item = Memory.putList(list, rejections.size(), 12);
            for (Sink.Rejection rejection : rejections) {
                Memory.putInt(item, rejection.index());
                Memory.putString(item + 4, rejection.reason());
                item += 12;
            }
        });
    }

    @Export(name = SINK + "precommit")
    static int precommit(int labelAddress, int labelSize) {
        String label = Memory.string(labelAddress, labelSize);
        return respond(prepared -> Memory.putBytes(prepared, sink().precommit(label)));
    }

    @Export(name = SINK + "commit")
    static int commit(int labelAddress, int labelSize, long epoch, int handleAddress, int handleSize) {
        String label = Memory.string(labelAddress, labelSize);
        byte[] handle = Memory.bytes(handleAddress, handleSize);
        return respond(
                verdict -> Memory.putByte(verdict, sink().commit(label, handle).ordinal()));
    }

    @Export(name = SINK + "abort")
    static int abort(int labelAddress, int labelSize, long epoch) {
        String label = Memory.string(labelAddress, labelSize);
        return respond(_ -> sink().abort(label));
    }

    /** Copies the values out of a {@code record-batch}, without the line feeds that frame them. */
    private static List<byte[]> values(int batch) {
        int count = Memory.getInt(batch + 16);
        int lineFeedBytes = Memory.getByte(batch + 20); // framing: 0 is bare, and 1 is line-feed
        int bytes = Memory.getInt(batch + 24);
        int ends = Memory.getInt(batch + 32);
        List<byte[]> values = new ArrayList<>(count);
        int start = 0;
        for (int index = 0; index < count; index++) {
            int end = Memory.getInt(ends + 4 * index);
            values.add(Memory.bytes(bytes + start, Math.max(end - start - lineFeedBytes, 0)));
            start = end;
        }
        int absent = Memory.getInt(batch + 40);
        for (int index = 0; index < Memory.getInt(batch + 44); index++) {
            values.set(Memory.getInt(absent + 4 * index), null);
        }
        return values;
    }

    /** A call of the sink, which writes its value to the given address. */
    private interface Call {
        void run(int valueAddress) throws IOException;
    }

    /** Frees the arguments, runs the call, and returns its value or its exception as a {@code result}. */
    private static int respond(Call call) {
        Memory.freeAll();
        int result = Memory.allocateZeroed(RESULT_BYTES);
        try {
            call.run(result + 4);
            return result;
        } catch (SinkException failure) {
            return error(failure);
        } catch (IOException failure) {
            return error(SinkException.unavailable(String.valueOf(failure.getMessage())));
        } catch (RuntimeException failure) {
            return error(SinkException.broken(failure.toString()));
        }
    }

    private static int error(SinkException failure) {
        int result = Memory.allocateZeroed(RESULT_BYTES);
        Memory.putByte(result, 1);
        Memory.putByte(result + 4, failure.kind);
        Memory.putString(result + 8, failure.getMessage());
        return result;
    }
}
