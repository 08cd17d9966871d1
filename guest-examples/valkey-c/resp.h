// As much of Valkey's protocol, RESP2, as the sink needs.
#pragma once

#include <weir.h>

typedef struct {
    const char *server;
    weir_bytes text; ///< The last answer if it was a bulk string, else null.
    weir_tcp tcp;
    weir_buffer buffer; ///< The request, and then a bulk string.
} resp_client;

/// Starts a command with these words. `more` arguments follow through resp_add.
void resp_begin(resp_client *client, const char *const *words, uint32_t more);

/// Adds an argument. A null value becomes an empty string.
static inline void resp_add(resp_client *client, weir_bytes argument) {
    weir_append(&client->buffer, "$", 1);
    weir_append_number(&client->buffer, argument.size);
    weir_append(&client->buffer, "\r\n", 2);
    weir_append(&client->buffer, argument.data, argument.size);
    weir_append(&client->buffer, "\r\n", 2);
}

/// Sends the command. Returns the answer if it is an integer, else 0 or WEIR_FAILED.
int64_t resp_send(resp_client *client);

/// Sends a command that has only these words.
int64_t resp_call(resp_client *client, const char *const *words);

void resp_close(resp_client *client);
