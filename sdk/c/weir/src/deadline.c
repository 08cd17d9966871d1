// Ends network waits before the host would end the instance.
#include <time.h>

#include "internal.h"

static uint64_t call_deadline = UINT64_MAX;

static uint64_t now_ms(void) {
    struct timespec now;
    if (clock_gettime(CLOCK_MONOTONIC, &now) < 0) weir_panic("cannot read the clock");
    return ((uint64_t)now.tv_sec * 1000) + ((uint64_t)now.tv_nsec / 1000000);
}

// The last fifth is left for the sink to report the time-out.
void weir_call_begins(uint32_t limit_ms) {
    call_deadline = limit_ms > 0 ? now_ms() + limit_ms - (limit_ms / 5) : UINT64_MAX;
}

void weir_call_ends(void) { call_deadline = UINT64_MAX; }

uint64_t weir_deadline(uint32_t timeout_ms) {
    return timeout_ms > 0 ? weir_min(now_ms() + timeout_ms, call_deadline) : call_deadline;
}

uint32_t weir_ms_until(uint64_t deadline) {
    const uint64_t now = now_ms();
    return deadline > now ? (uint32_t)weir_min(deadline - now, INT32_MAX) : 0;
}

uint64_t weir_deadline_share(uint64_t deadline, int parts) {
    return now_ms() + (weir_ms_until(deadline) / (uint32_t)parts);
}
