// A sink as the host calls it. Native tests call it in the same way. Calls that the contract
// forbids fail as WEIR_BROKEN.
#pragma once

#include "error.h"
#include "plugin.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct {
    uint32_t index;
    char *reason;
} weir_rejection;

typedef struct weir_rejections {
    weir_rejection *items;
    size_t count;
    size_t reason_bytes; ///< Private.
    bool *is_rejected;   ///< Private.
} weir_rejections;

/// Start with `{0}`. Callers may read its members.
typedef struct {
    const weir_plugin *plugin;
    weir_sink *sink; ///< NULL unless the instance is open.
    const weir_setup *setup;
    weir_profile profile;
    weir_rejections rejections; ///< Those of the last `invoke`.
    weir_prepared prepared;     ///< The answer of the last `precommit`.
    weir_buffer label;          ///< The open transaction, or empty.
    int64_t taken;              ///< Its records so far, without the rejected ones.
    weir_json *config;          ///< The sink's members point into this tree and the next.
    weir_json *defaults;
    bool is_repair; ///< The last transaction replaces a lost one.
    struct {
        weir_buffer key;   ///< The names of the key's columns, from the first batch on.
        uint64_t quiet_at; ///< From then on, no request of an earlier generation can take effect.
    } changes;             ///< Private.
} weir_instance;

/// Reads the config, and opens the sink. `plugin` and `setup` must outlive the instance.
int weir_open(weir_instance *instance, const weir_plugin *plugin, const weir_setup *setup);

int weir_begin(weir_instance *instance, weir_transaction transaction);

/// Like weir_begin, for a transaction that replaces a lost one.
int weir_begin_repair(weir_instance *instance, weir_transaction transaction);

/// An error ends the transaction, because an unknown part of the batch was written.
int weir_invoke(weir_instance *instance, const char *label, const weir_batch *batch);

/// The calls of a table sink. weir_write is like weir_invoke.
int weir_write(weir_instance *instance, const char *label, const weir_rows *rows);
int weir_read_table(weir_instance *instance, weir_definition *table);
int weir_execute(weir_instance *instance, const char *statement);
int weir_read_rows(weir_instance *instance, const weir_strings *columns, bool is_first, weir_page *page);

int weir_precommit(weir_instance *instance, const char *label);

/// Returns a weir_verdict. It works in a writer too, so that a test needs only one instance.
int weir_commit(weir_instance *instance, weir_transaction transaction, weir_bytes handle);

/// Needs `.commit_all`.
int weir_commit_all(weir_instance *instance, const weir_decided *all, size_t count, weir_verdict *verdicts);

int weir_abort(weir_instance *instance, weir_transaction transaction);

/// The only call of a deferred sink. It joins the runs into one batch. All runs must have the same columns.
int weir_send(weir_instance *instance, const char *key, weir_input input, const weir_batch *runs, size_t count);

/// Like weir_send, for a part that may have been stored so many seconds ago.
int weir_send_again(weir_instance *instance, const char *key, weir_input input, const weir_batch *runs, size_t count,
                    uint32_t sent_before_s);

/// Closes the sink if it is open, and frees everything.
void weir_close(weir_instance *instance);

/// Appends the JSON Schema of a plugin's config.
void weir_append_schema(weir_buffer *buffer, const weir_plugin *plugin);

#ifdef __cplusplus
}
#endif
