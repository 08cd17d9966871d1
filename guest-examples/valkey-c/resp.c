#include "resp.h"

#include <stdio.h>
#include <stdlib.h>

// The sink reads only its own notes.
#define MAX_TEXT_BYTES 1024

void resp_begin(resp_client *client, const char *const *words, uint32_t more) {
    size_t count = 0;
    while (words[count]) count++;
    weir_clear(&client->buffer);
    weir_printf(&client->buffer, "*%zu\r\n", count + more);
    for (size_t i = 0; i < count; i++) resp_add(client, weir_text(words[i]));
}

// An error's first word is its code.
static int server_error(const resp_client *client, const char *text) {
    char code[32];
    (void)snprintf(code, sizeof code, "%.*s", (int)strcspn(text, " "), text);
    weir_error_kind kind = WEIR_UNAVAILABLE;
    for (const char *const *lasting = WEIR_LIST("DENIED", "NOAUTH", "NOPERM", "WRONGTYPE"); *lasting; lasting++) {
        if (strcmp(code, *lasting) == 0) kind = WEIR_REFUSED;
    }
    weir_fail(kind, "%s answered: %s", client->server, text);
    return weir_with_code(code, 0);
}

static int read_text(resp_client *client, size_t size) {
    weir_clear(&client->buffer);
    WEIR_TRY(weir_tcp_read(&client->tcp, weir_extend(&client->buffer, size + 2), size + 2));
    client->text = (weir_bytes){client->buffer.data, size};
    return 0;
}

int64_t resp_send(resp_client *client) {
    const char *line;
    client->text = weir_text(NULL);
    WEIR_TRY(weir_tcp_connect(&client->tcp, client->server));
    WEIR_TRY(weir_tcp_send(&client->tcp, client->buffer.data, client->buffer.size));
    WEIR_TRY(weir_tcp_read_line(&client->tcp, &line));
    if (line[0] == '-') return server_error(client, line + 1);
    if (line[0] == '+' || strcmp(line, "$-1") == 0) return 0;

    const int64_t number = line[0] ? strtoll(line + 1, NULL, 10) : -1;
    if (line[0] == ':' && number >= 0) return number;
    if (line[0] == '$' && number >= 0 && number <= MAX_TEXT_BYTES) return read_text(client, (size_t)number);
    weir_tcp_close(&client->tcp);
    return weir_fail(WEIR_REFUSED, "%s does not answer as a Valkey server does; check `server`", client->server);
}

int64_t resp_call(resp_client *client, const char *const *words) {
    resp_begin(client, words, 0);
    return resp_send(client);
}

void resp_close(resp_client *client) {
    weir_tcp_close(&client->tcp);
    weir_buffer_free(&client->buffer);
}
