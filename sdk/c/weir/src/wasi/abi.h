// What the files for WebAssembly share. They follow the component model's canonical ABI by hand.
// On wasm32, weir_bytes has the layout of a string or a list of bytes.
#pragma once

#include "../platform.h"

/// Imports a function of WASI. A result of more than one number comes through the last parameter.
#define WASI(interface, name) __attribute__((import_module("wasi:" interface "@0.2.12"), import_name(name)))

/// A resource of the host. 0 is none.
typedef int32_t handle;

/// `result<T, E>`, where T is up to two handles, and E is an enum.
typedef struct {
    bool failed;
    union {
        handle handles[2];
        uint8_t code;
    };
} handle_result;

/// `result<_, E>`, where E is an enum.
typedef struct {
    bool failed;
    uint8_t code;
} empty_result;

// memory.c

/// Memory that lasts until the host has read the answer of this call. The host gets the memory for
/// arguments, and for the results of imports, in the same way.
void *weir_lend(size_t size);
/// Lends a copy as a C string.
char *weir_lend_text(const char *data, size_t size);
/// Returns a mark for weir_release.
void *weir_mark(void);
/// Frees all memory that was lent after the mark. NULL is the oldest mark.
void weir_release(void *mark);

// streams.c

WASI("io/poll", "[resource-drop]pollable") void wasi_pollable_drop(handle pollable);
WASI("io/streams", "[method]input-stream.subscribe") handle wasi_input_subscribe(handle input);
WASI("io/streams", "[resource-drop]input-stream") void wasi_input_drop(handle input);
WASI("io/streams", "[method]output-stream.subscribe") handle wasi_output_subscribe(handle output);
WASI("io/streams", "[resource-drop]output-stream") void wasi_output_drop(handle output);

/// Waits for one of two pollables, and drops them. `second` may be 0. Returns the position of a
/// ready one, or fails at the deadline.
int weir_await(handle first, handle second, uint64_t deadline);

/// These work like weir_socket_read and weir_socket_write.
int weir_stream_read(handle input, weir_buffer *into);
int weir_stream_write(handle output, const char *data, size_t size);
/// How many bytes a write would take now.
int weir_stream_room(handle output);
