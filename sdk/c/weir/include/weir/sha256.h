// SHA-256, as in FIPS 180-4.
#pragma once

#include "bytes.h"

#ifdef __cplusplus
extern "C" {
#endif

/// The size of a hash as a C string of hex digits.
#define WEIR_HASH_SIZE 65

/// A hash under way. Its members are private.
typedef struct {
    uint32_t state[8];
    uint64_t size;
    uint8_t block[64];
} weir_sha256;

weir_sha256 weir_sha256_begin(void);
void weir_sha256_add(weir_sha256 *hash, const void *data, size_t size);

/// Ends the hash, and gives its bytes.
void weir_sha256_end(weir_sha256 *hash, uint8_t digest[32]);

/// Ends the hash, and gives 64 lower-case hex digits.
void weir_sha256_hex(weir_sha256 *hash, char hex[WEIR_HASH_SIZE]);

#ifdef __cplusplus
}
#endif
