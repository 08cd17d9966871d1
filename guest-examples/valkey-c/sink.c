// Appends each record to a Valkey or Redis list, exactly once. The records wait in a list that is
// named after their label, and one script moves them.
#include "resp.h"

// A failing script does not roll back, so the note follows the move.
static const char script[] = "if ARGV[1] == 'commit' and redis.call('HEXISTS', KEYS[1], KEYS[2]) == 0 then\n"
                             "  while redis.call('LMOVE', KEYS[2], KEYS[3], 'LEFT', 'RIGHT') do end end\n"
                             "redis.call('HSETNX', KEYS[1], KEYS[2], ARGV[1])\n"
                             "return redis.call('UNLINK', KEYS[2])";

struct weir_sink {
    const char *server, *list;
    resp_client db;
};

static int open_sink(weir_sink *sink, const weir_setup *setup, weir_profile *profile) {
    (void)setup;
    weir_printf(&profile->target, "valkey://%s/%s", sink->server, sink->list);
    profile->gaps = true;
    sink->db.server = sink->server;
    return (int)resp_call(&sink->db, WEIR_LIST("PING"));
}

static void close_sink(weir_sink *sink) { resp_close(&sink->db); }

static int stage(weir_sink *sink, const char *label, const weir_batch *batch) {
    resp_begin(&sink->db, WEIR_LIST("RPUSH", label), batch->count);
    for (uint32_t i = 0; i < batch->count; i++) resp_add(&sink->db, weir_value(batch, i));
    WEIR_TRY(resp_send(&sink->db));
    return 0;
}

static int64_t staged(weir_sink *sink, const char *label) { return resp_call(&sink->db, WEIR_LIST("LLEN", label)); }

static int settle(weir_sink *sink, const char *label, weir_outcome outcome) {
    const char *word = outcome == WEIR_COMMIT ? "commit" : "abort";
    return (int)resp_call(&sink->db, WEIR_LIST("EVAL", script, "3", "weir:labels", label, sink->list, word));
}

static int outcome(weir_sink *sink, const char *label) {
    WEIR_TRY(resp_call(&sink->db, WEIR_LIST("HGET", "weir:labels", label)));
    if (!sink->db.text.data) return WEIR_NO_NOTE;
    return weir_equals(sink->db.text, "commit") ? WEIR_COMMIT : WEIR_ABORT;
}

static const weir_field config[] = {
    WEIR_FIELD(server, "The server, as host:port.", .required = true),
    WEIR_FIELD(list, "The key of the list that gets the records.", .required = true),
    {0},
};

const weir_plugin weir_export = {
    .name = "valkey-c",
    .summary = "Appends each record to a Valkey list.",
    .needs = {{WEIR_NEED_TCP, "It connects to the server."}},
    .size = sizeof(weir_sink),
    .config = config,
    .open = open_sink,
    .close = close_sink,
    .staged = {stage, staged, settle, outcome},
};
