package weir.flink.testing;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.stream.Collectors.joining;
import static java.util.stream.Collectors.toList;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.LongStream;
import org.apache.flink.api.connector.source.Boundedness;
import org.apache.flink.api.connector.source.ReaderOutput;
import org.apache.flink.api.connector.source.Source;
import org.apache.flink.api.connector.source.SourceReader;
import org.apache.flink.api.connector.source.SourceReaderContext;
import org.apache.flink.api.connector.source.SourceSplit;
import org.apache.flink.api.connector.source.SplitEnumerator;
import org.apache.flink.api.connector.source.SplitEnumeratorContext;
import org.apache.flink.core.io.InputStatus;
import org.apache.flink.core.io.SimpleVersionedSerializer;

/** A source of the numbers that a {@link Feed} allows. A split has the numbers with one last digit. */
final class Numbers implements Source<Long, Numbers.Split, List<Numbers.Split>> {
    private static final long serialVersionUID = 1;

    private final String feed;

    Numbers(String feed) {
        this.feed = feed;
    }

    static final class Split implements SourceSplit {
        final long next;

        Split(long next) {
            this.next = next;
        }

        int index() {
            return (int) (next % Feed.SPLITS);
        }

        @Override
        public String splitId() {
            return Integer.toString(index());
        }
    }

    @Override
    public Boundedness getBoundedness() {
        return Boundedness.CONTINUOUS_UNBOUNDED;
    }

    @Override
    public SourceReader<Long, Split> createReader(SourceReaderContext context) {
        return new Reader(Feed.ALL.get(feed), context.getIndexOfSubtask());
    }

    @Override
    public SplitEnumerator<Split, List<Split>> createEnumerator(SplitEnumeratorContext<Split> context) {
        return restoreEnumerator(
                context, LongStream.range(0, Feed.SPLITS).mapToObj(Split::new).collect(toList()));
    }

    @Override
    public SplitEnumerator<Split, List<Split>> restoreEnumerator(
            SplitEnumeratorContext<Split> context, List<Split> unassigned) {
        return new Enumerator(context, new ArrayList<>(unassigned));
    }

    @Override
    public SimpleVersionedSerializer<Split> getSplitSerializer() {
        return asText(split -> Long.toString(split.next), text -> new Split(Long.parseLong(text)));
    }

    @Override
    public SimpleVersionedSerializer<List<Split>> getEnumeratorCheckpointSerializer() {
        return asText(
                splits -> splits.stream().map(split -> split.next + "\n").collect(joining()),
                text -> text.lines()
                        .map(line -> new Split(Long.parseLong(line)))
                        .collect(toList()));
    }

    private static <T> SimpleVersionedSerializer<T> asText(Function<T, String> print, Function<String, T> parse) {
        return new SimpleVersionedSerializer<>() {
            @Override
            public int getVersion() {
                return 1;
            }

            @Override
            public byte[] serialize(T state) {
                return print.apply(state).getBytes(UTF_8);
            }

            @Override
            public T deserialize(int version, byte[] bytes) {
                return parse.apply(new String(bytes, UTF_8));
            }
        };
    }

    private static final class Enumerator implements SplitEnumerator<Split, List<Split>> {
        private final SplitEnumeratorContext<Split> context;
        private final List<Split> unassigned;

        Enumerator(SplitEnumeratorContext<Split> context, List<Split> unassigned) {
            this.context = context;
            this.unassigned = unassigned;
        }

        @Override
        public void addReader(int reader) {
            for (Split split : List.copyOf(unassigned)) {
                if (split.index() % context.currentParallelism() == reader) {
                    unassigned.remove(split);
                    context.assignSplit(split, reader);
                }
            }
            context.signalNoMoreSplits(reader);
        }

        @Override
        public void addSplitsBack(List<Split> splits, int reader) {
            unassigned.addAll(splits);
        }

        @Override
        public List<Split> snapshotState(long checkpoint) {
            return List.copyOf(unassigned);
        }

        @Override
        public void handleSplitRequest(int reader, String host) {}

        @Override
        public void start() {}

        @Override
        public void close() {}
    }

    private static final class Reader implements SourceReader<Long, Split> {
        private final Feed feed;
        private final int index;
        private final List<Split> splits = new ArrayList<>();
        private boolean hasAllSplits;

        Reader(Feed feed, int index) {
            this.feed = feed;
            this.index = index;
        }

        @Override
        public InputStatus pollNext(ReaderOutput<Long> output) {
            boolean mayEnd = hasAllSplits && index < feed.ending;
            for (int i = 0; i < splits.size(); i++) {
                Split split = splits.get(i);
                if (split.next < feed.limit) {
                    output.collect(split.next);
                    splits.set(i, new Split(split.next + Feed.SPLITS));
                    return InputStatus.MORE_AVAILABLE;
                }
                feed.next.set(split.index(), split.next);
            }
            if (!mayEnd) {
                return InputStatus.NOTHING_AVAILABLE;
            }
            splits.clear();
            return InputStatus.END_OF_INPUT;
        }

        @Override
        public CompletableFuture<Void> isAvailable() {
            return new CompletableFuture<Void>().completeOnTimeout(null, 30, MILLISECONDS);
        }

        @Override
        public void addSplits(List<Split> more) {
            splits.addAll(more);
        }

        @Override
        public void notifyNoMoreSplits() {
            hasAllSplits = true;
        }

        @Override
        public List<Split> snapshotState(long checkpoint) {
            return List.copyOf(splits);
        }

        @Override
        public void start() {}

        @Override
        public void close() {
            splits.forEach(split -> feed.next.set(split.index(), -1));
        }
    }
}
