// The memory that crosses the boundary to the host.
#include <stdalign.h>
#include <stdlib.h>

#include "abi.h"

typedef struct loan {
    struct loan *older;
    alignas(max_align_t) char bytes[];
} loan;

static loan *newest;

// The host allows no imports while it allocates, so a failure cannot be logged.
static void *allocate(size_t size) {
    void *memory = malloc(size);
    if (!memory) __builtin_trap();
    return memory;
}

void *weir_lend(size_t size) {
    loan *block = allocate(sizeof(loan) + size);
    block->older = newest;
    newest = block;
    return block->bytes;
}

char *weir_lend_text(const char *data, size_t size) {
    char *copy = weir_lend(size + 1);
    if (size > 0) memcpy(copy, data, size);
    copy[size] = '\0';
    return copy;
}

void *weir_mark(void) { return newest; }

void weir_release(void *mark) {
    while (newest != mark) {
        loan *older = newest->older;
        free(newest);
        newest = older;
    }
}

__attribute__((export_name("cabi_realloc"))) void *weir_host_realloc(void *old, size_t old_size, size_t alignment,
                                                                     size_t size) {
    (void)alignment;
    void *memory = weir_lend(size);
    if (old_size > 0) memcpy(memory, old, weir_min(old_size, size));
    return memory;
}

// The adapter for WASI preview 1 keeps its stack and state for the life of the instance.
__attribute__((export_name("cabi_realloc_adapter"))) void *weir_adapter_realloc(void *old, size_t old_size,
                                                                                size_t alignment, size_t size) {
    (void)old, (void)old_size, (void)alignment;
    return allocate(size);
}
