// Reads, writes and waits with wasi:io.
#include "abi.h"

#define NANOSECONDS_PER_MS 1000000

// The largest write that every stream of the host takes.
#define WRITE_BYTES ((size_t)1 << 20)

typedef struct {
    bool is_closed;
    handle cause;
} stream_error;

typedef struct {
    bool failed;
    union {
        weir_bytes bytes;
        stream_error error;
    };
} stream_result;

typedef struct {
    bool failed;
    union {
        uint64_t bytes;
        stream_error error;
    };
} room_result;

WASI("clocks/monotonic-clock", "subscribe-duration") handle wasi_timer(uint64_t nanoseconds);
WASI("io/poll", "poll") void wasi_poll(const handle *pollables, size_t count, weir_numbers *ready);
WASI("io/error", "[method]error.to-debug-string") void wasi_error_text(handle error, weir_bytes *text);
WASI("io/error", "[resource-drop]error") void wasi_error_drop(handle error);
WASI("io/streams", "[method]input-stream.read") void wasi_read(handle input, uint64_t most, stream_result *result);
WASI("io/streams", "[method]output-stream.check-write") void wasi_check_write(handle output, room_result *result);
WASI("io/streams", "[method]output-stream.write")
void wasi_write(handle output, const char *data, size_t size, stream_result *result);
WASI("io/streams", "[method]output-stream.flush") void wasi_flush(handle output, stream_result *result);

int weir_await(handle first, handle second, uint64_t deadline) {
    const handle pollables[] = {wasi_timer((uint64_t)weir_ms_until(deadline) * NANOSECONDS_PER_MS), first, second};
    const size_t count = second ? 3 : 2;
    void *mark = weir_mark();
    weir_numbers ready;
    wasi_poll(pollables, count, &ready);
    uint32_t last = 0;
    for (size_t i = 0; i < ready.count; i++) {
        if (ready.items[i] > last) last = ready.items[i];
    }
    weir_release(mark);
    for (size_t i = 0; i < count; i++) wasi_pollable_drop(pollables[i]);
    return last > 0 ? (int)last - 1 : FAIL(WEIR_UNAVAILABLE, "timed out");
}

static int failure(stream_error error) {
    if (error.is_closed) return WEIR_CLOSED;
    weir_bytes text;
    wasi_error_text(error.cause, &text);
    wasi_error_drop(error.cause);
    const char *line_end = memchr(text.data, '\n', text.size);
    return FAIL(WEIR_UNAVAILABLE, "%.*s", (int)(line_end ? (size_t)(line_end - text.data) : text.size), text.data);
}

int weir_stream_read(handle input, weir_buffer *into) {
    void *mark = weir_mark();
    stream_result result;
    wasi_read(input, WEIR_READ_BYTES, &result);
    if (result.failed) return failure(result.error);
    weir_append(into, result.bytes.data, result.bytes.size);
    weir_release(mark);
    return (int)result.bytes.size;
}

int weir_stream_room(handle output) {
    room_result room;
    wasi_check_write(output, &room);
    return room.failed ? failure(room.error) : (int)weir_min(room.bytes, WRITE_BYTES);
}

int weir_stream_write(handle output, const char *data, size_t size) {
    const int room = weir_stream_room(output);
    if (room <= 0) return room;
    // The short piece goes first. WASI cannot turn off Nagle's algorithm, which would hold that
    // piece back at the end of a request.
    const size_t piece = ((size - 1) % (size_t)room) + 1;
    stream_result result;
    wasi_write(output, data, piece, &result);
    if (result.failed) return failure(result.error);
    if (piece == size) {
        // The peer may already have answered and closed. The next read shows any real failure.
        wasi_flush(output, &result);
        if (result.failed) failure(result.error);
    }
    return (int)piece;
}
