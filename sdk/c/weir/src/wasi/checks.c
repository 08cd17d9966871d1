// WebAssembly lets a program use a null pointer, or an index beyond an array, without a trap.
// build.mk makes the compiler check for such mistakes, and the checks call these functions.
#include "abi.h"

typedef struct {
    const char *file;
    uint32_t line;
} place;

// The trap is in the handler itself, so that the host's short backtrace reaches the sink's code.
#define REPORT(mistake)                                   \
    do {                                                  \
        weir_info("%s:%u: " mistake, at->file, at->line); \
        __builtin_trap();                                 \
    } while (0)

void weir_null_pointer(const place *at, uintptr_t pointer) __asm__("__ubsan_handle_type_mismatch_v1_abort");
void weir_null_pointer(const place *at, uintptr_t pointer) {
    (void)pointer;
    REPORT("use of a null pointer");
}

void weir_bad_index(const place *at, uintptr_t index) __asm__("__ubsan_handle_out_of_bounds_abort");
void weir_bad_index(const place *at, uintptr_t index) {
    (void)index;
    REPORT("an index is outside of its array");
}

void weir_bad_division(const place *at, uintptr_t dividend,
                       uintptr_t divisor) __asm__("__ubsan_handle_divrem_overflow_abort");
void weir_bad_division(const place *at, uintptr_t dividend, uintptr_t divisor) {
    (void)dividend, (void)divisor;
    REPORT("division by zero");
}
