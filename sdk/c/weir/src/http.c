// Checks requests, and reads responses. Paths and header values stay out of all messages, because
// they may be secret.
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "platform.h"

// How much of a response's body an error shows.
#define EXCERPT_BYTES 300

weir_header weir_split_header(const char *header) {
    const char *colon = strchr(header, ':');
    if (!colon) return (weir_header){weir_text(header), weir_text(NULL)};
    return (weir_header){{header, (size_t)(colon - header)}, weir_text(colon + 1 + strspn(colon + 1, " \t"))};
}

static const char *find_header(const weir_strings *headers, const char *name) {
    for (size_t i = 0; i < headers->count; i++) {
        const weir_header header = weir_split_header(headers->items[i]);
        if (header.name.size == strlen(name) && strncasecmp(header.name.data, name, header.name.size) == 0) {
            return header.value.data;
        }
    }
    return NULL;
}

static bool is_visible(char byte) { return byte > ' ' && byte < 0x7F; }

// The host checks names further, but it would trap on bytes that are not UTF-8.
static bool is_word(weir_bytes text) {
    for (size_t i = 0; i < text.size; i++) {
        if (!is_visible(text.data[i])) return false;
    }
    return text.size > 0;
}

static bool is_authority(const char *text, size_t size) {
    size_t at = strspn(text, WEIR_HOST_BYTES);
    if (text[0] == '[') {
        at = 1 + strspn(text + 1, WEIR_IPV6_BYTES);
        if (text[at++] != ']') return false;
    }
    if (at == 0) return false;
    if (text[at] == ':') at += 1 + strspn(text + at + 1, "0123456789");
    return at == size;
}

static int split_url(const char *url, bool *https, weir_buffer *authority, weir_buffer *path) {
    *https = url && strncasecmp(url, "https://", 8) == 0;
    if (!*https && (!url || strncasecmp(url, "http://", 7) != 0)) {
        return FAIL(WEIR_REFUSED, "a URL must begin with `http://` or `https://`");
    }
    const char *host = strchr(url, ':') + 3;
    const size_t size = strcspn(host, "/?#");
    if (!is_authority(host, size)) {
        return FAIL(WEIR_REFUSED, "a URL must name `host` or `host:port`; put a login into an Authorization header");
    }
    const char *rest = host + size;
    weir_append(authority, host, size);
    if (*rest != '/') weir_printf(path, "/");
    for (; *rest && *rest != '#'; rest++) weir_printf(path, is_visible(*rest) ? "%c" : "%%%02X", (uint8_t)*rest);
    return 0;
}

// Strict servers respond with 411 to these methods if the length is missing.
static bool expects_body(const char *method) {
    return method && (strcmp(method, "POST") == 0 || strcmp(method, "PUT") == 0 || strcmp(method, "PATCH") == 0);
}

static int collect_headers(const weir_request *request, weir_strings *headers) {
    for (const char *const *header = request->headers; header && *header; header++) {
        const weir_header parts = weir_split_header(*header);
        if (!is_word(parts.name) || !parts.value.data || strpbrk(*header, "\r\n")) {
            return FAIL(WEIR_REFUSED, "header %zu of the request must be one line, `Name: value`", headers->count + 1);
        }
        weir_strings_add(headers, "%s", *header);
    }
    if ((request->body.data || expects_body(request->method)) && !find_header(headers, "content-length")) {
        weir_strings_add(headers, "Content-Length: %zu", request->body.size);
    }
    return 0;
}

int weir_http(const weir_request *request, weir_response *response) {
    assert(!request->method || is_word(weir_text(request->method)));
    weir_exchange exchange = {.request = *request, .deadline = weir_deadline(request->timeout_ms)};
    weir_buffer authority = {0}, path = {0};
    weir_strings headers = {0};
    // The request may point into the last response, so that is freed afterwards.
    weir_response fresh = {0};
    weir_clear(&fresh.body);
    int result = split_url(request->url, &exchange.https, &authority, &path);
    if (result == 0) result = collect_headers(request, &headers);
    if (result == 0) {
        if (!request->method) exchange.request.method = request->body.data ? "POST" : "GET";
        exchange.request.headers = headers.items;
        exchange.authority = authority.data;
        exchange.path = path.data;
        if (weir_http_exchange(&exchange, &fresh) < 0) {
            result =
                FAIL(weir_last_error.kind, "the request to %s failed: %s", authority.data, weir_last_error.message);
        }
    }
    weir_buffer_free(&authority);
    weir_buffer_free(&path);
    weir_strings_free(&headers);
    if (result < 0) weir_response_free(&fresh);
    weir_response_free(response);
    *response = fresh;
    return result;
}

const char *weir_response_header(const weir_response *response, const char *name) {
    return find_header(&response->headers, name);
}

static uint32_t retry_after_ms(const weir_response *response) {
    const char *seconds = weir_response_header(response, "retry-after");
    if (!seconds || seconds[strspn(seconds, "0123456789")]) return 0;
    return (uint32_t)weir_min(strtoull(seconds, NULL, 10), UINT32_MAX / 1000) * 1000;
}

int weir_response_check(const weir_response *response) {
    const int status = response->status;
    if (status >= 200 && status < 300) return 0;
    const bool is_temporary = status == 408 || status == 425 || status == 429 || status >= 500;
    const weir_bytes body = weir_contents(&response->body);
    (void)FAIL(is_temporary ? WEIR_UNAVAILABLE : WEIR_REFUSED, "the server answered %d%s%.*s", status,
               body.size > 0 ? ": " : "", (int)weir_min(body.size, EXCERPT_BYTES), body.data);
    char code[16];
    (void)snprintf(code, sizeof code, "%d", status);
    return weir_with_code(code, retry_after_ms(response));
}

void weir_response_free(weir_response *response) {
    weir_strings_free(&response->headers);
    weir_buffer_free(&response->body);
    response->status = 0;
}
