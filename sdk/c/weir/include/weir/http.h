// A blocking client for HTTP and HTTPS. It needs `grant.http`. The host makes and reuses the
// connections, and follows no redirects.
#pragma once

#include "bytes.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct {
    const char *method;         ///< Default POST with a body, else GET.
    const char *url;            ///< Errors show only its host and port.
    const char *const *headers; ///< `WEIR_LIST("Name: value")`, or NULL. The SDK adds Content-Length.
    weir_bytes body;            ///< Null for none.
    uint32_t timeout_ms;        ///< For the whole exchange. With 0, it ends before the limit for the call.
} weir_request;

/// Start with `{0}`. It can serve one request after another.
typedef struct {
    int status;
    weir_strings headers; ///< Each is `name: value`.
    weir_buffer body;     ///< At most 16 MiB.
} weir_response;

/// Sends a request, and reads the whole response. Any status is a success. A failure is
/// WEIR_UNAVAILABLE, unless the request, a grant or a certificate is wrong.
int weir_http(const weir_request *request, weir_response *response);

/// The first value of a header, or NULL. The case of the name does not matter.
const char *weir_response_header(const weir_response *response, const char *name);

/// Fails unless the status is 2xx. 408, 425, 429 and 5xx are WEIR_UNAVAILABLE, and all others are
/// WEIR_REFUSED. The error has the status as its code, and the seconds of Retry-After.
int weir_response_check(const weir_response *response);

void weir_response_free(weir_response *response);

#ifdef __cplusplus
}
#endif
