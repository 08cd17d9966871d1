// Describes a sink. Define `struct weir_sink`, the functions of one pattern, and `weir_export`.
//
// Unless its comment says otherwise, a function returns 0 or WEIR_FAILED (see error.h). A label
// names one transaction for ever, and matches `[a-z0-9-]{1,64}`.
#pragma once

#include "batch.h"
#include "bytes.h"
#include "change.h"
#include "config.h"
#include "table.h"

#ifdef __cplusplus
extern "C" {
#endif

/// A time in the profile that never ends.
#define WEIR_FOREVER UINT32_MAX

typedef enum {
    WEIR_WRITER,    ///< Fills transactions.
    WEIR_COMMITTER, ///< Commits and aborts them.
    WEIR_PROBE,     ///< Only opens, to check the target.
} weir_role;

typedef enum { WEIR_OPAQUE, WEIR_LINES, WEIR_JSON, WEIR_CSV } weir_format;

/// What the host tells an instance. It is valid for the life of the instance.
typedef struct {
    const char *pipeline;
    const char *sink;
    uint32_t lane; ///< From 0 to `lanes - 1`.
    uint32_t lanes;
    weir_role role;
    weir_format format;
    weir_strings columns;   ///< The names in a CSV header. A committer gets none.
    const char *config;     ///< As JSON.
    uint32_t call_limit_ms; ///< The host ends an instance whose call takes longer.
    const char *unordered; ///< Why the records of one key can arrive out of order, or NULL. Warn of it if that matters.
    bool updates;          ///< A record replaces the earlier one of its key, as in an updating query on Flink.
    bool replay;           ///< The records are dead letters, which `weir replay` delivers after later records.
} weir_setup;

/// Says, from `begin` to `precommit`, whether the transaction replaces a lost one. To reject a record
/// then stops the pipeline.
bool weir_in_repair(void);

/// What an instance asks for and promises. `open` changes what it needs to. The SDK frees it.
typedef struct {
    weir_buffer target;           ///< A stable name of the place, without credentials. Default: the plugin's name.
    weir_strings also_known_as;   ///< Other names of the same place.
    bool ends;                    ///< Default true. weir_value needs them, but `values.bytes` does not.
    bool keys;                    ///< Asks for the records' keys.
    bool timestamps;              ///< Asks for their timestamps.
    bool headers;                 ///< Asks for their headers.
    uint32_t max_batch_bytes;     ///< 0 leaves it to the host. A longer record comes alone.
    uint32_t max_batch_records;   ///< 0 leaves it to the host.
    uint32_t settle_ms;           ///< How late a sent request can take effect. Default 1000 in staged and changes.
    uint32_t prepared_lifetime_s; ///< How long the target keeps a prepared transaction. Default WEIR_FOREVER.
    uint32_t labels_kept_s;       ///< How long it remembers a label's outcome. Default WEIR_FOREVER.

    bool gaps;                        ///< Lets a batch span gaps. Then use weir_record_number, never `first + i`.
    uint32_t max_transaction_records; ///< The host ends an epoch before a transaction has more. 0 is no bound.
    uint32_t max_transaction_bytes;   ///< The same for the bytes of their values.
    uint32_t max_part_bytes;          ///< Deferred: parts of up to 64 MiB, in place of `max_batch_bytes`.
} weir_profile;

/// The note that a target keeps about a label.
typedef enum { WEIR_NO_NOTE, WEIR_COMMIT, WEIR_ABORT } weir_outcome;

/// Exactly once, for a target that can hide records and later show them in one atomic step.
typedef struct {
    /// Durably adds the records to the label's hidden records.
    int (*stage)(weir_sink *sink, const char *label, const weir_batch *batch);
    /// Returns the number of the label's hidden records.
    int64_t (*staged)(weir_sink *sink, const char *label);
    /// Must be atomic. Unless the label has a note, it shows the records on WEIR_COMMIT, and then
    /// notes the outcome. It always removes the hidden records.
    int (*settle)(weir_sink *sink, const char *label, weir_outcome outcome);
    /// Returns the label's note, a weir_outcome.
    int (*outcome)(weir_sink *sink, const char *label);
} weir_staged;

/// Idempotent, for a target that stores records under keys.
typedef struct {
    /// Durably stores each record under its id, so that a replay overwrites it.
    int (*put)(weir_sink *sink, const weir_batch *batch);
} weir_keyed;

/// Idempotent, for a target that keeps a copy of a table. The SDK adds `deleted` to the config.
/// Each function gets at least one change, and at most one for each key. When it returns, each must
/// be durable, or rejected with weir_reject_change.
typedef struct {
    /// Creates or replaces each whole row.
    int (*upsert)(weir_sink *sink, const weir_change *changes, size_t count);
    /// Removes each row. A missing one is a success.
    int (*remove)(weir_sink *sink, const weir_change *changes, size_t count);
    /// Promises that the target ignores a change if it holds a greater version, also that of a
    /// deleted row. The SDK then adds `version` to the config.
    bool compares_versions;
} weir_changes;

/// What the records of a part are.
typedef struct {
    weir_format format;
    weir_strings columns; ///< The names in a CSV header.
} weir_input;

/// Decided records that a deferred sink sends under one key.
typedef struct {
    weir_input input;
    weir_batch batch; ///< It may span splits and gaps, and is never empty.
    /// NULL if no earlier call can have stored the part. Otherwise the longest time since, in seconds.
    /// If the target may have forgotten the key, fail with WEIR_CAUSE_UNKNOWN.
    const uint32_t *sent_before_s;
} weir_part;

/// Exactly once, for a target that ignores a repeated idempotency key. The project's Makefile needs
/// `PATTERN := deferred`. The profile's batch limits bound a part, and `labels_kept_s` is the
/// lifetime of keys.
typedef struct {
    /// Succeeds only when the target holds the whole part durably. The key is a UUID. Any instance
    /// may repeat the call, so its bytes must depend only on the arguments and the config.
    int (*send)(weir_sink *sink, const char *key, const weir_part *part);
} weir_deferred;

/// At least once, for any target.
typedef struct {
    /// The records must be durable when it returns, unless `flush` makes them so.
    int (*write)(weir_sink *sink, const weir_batch *batch);
    /// Optional. The host completes a checkpoint only after it succeeds.
    int (*flush)(weir_sink *sink);
} weir_simple;

typedef enum { WEIR_EXACTLY_ONCE, WEIR_IDEMPOTENT, WEIR_AT_LEAST_ONCE } weir_guarantee;

typedef enum {
    WEIR_COMMITTED,
    WEIR_ALREADY_COMMITTED,
    WEIR_LOST,    ///< It was never visible, and never can be.
    WEIR_UNKNOWN, ///< The target no longer remembers.
} weir_verdict;

typedef struct {
    const char *label;
    uint64_t epoch;
} weir_transaction;

typedef struct {
    weir_transaction transaction;
    weir_bytes handle;
} weir_decided;

/// The answer of `precommit`. The SDK frees it.
typedef struct {
    weir_buffer handle; ///< All that another process needs to commit, in at most 64 KiB.
    int64_t records;    ///< How many records the target says that it holds. Default -1: it does not say.
} weir_prepared;

/// The calls of the contract, for a target that fits no pattern. The contract has their rules.
typedef struct {
    weir_guarantee guarantee;
    /// The formats of the handles that it commits, as a WEIR_LIST. It writes the first.
    const char *const *handle_formats;
    int (*begin)(weir_sink *sink, weir_transaction transaction);
    int (*invoke)(weir_sink *sink, const char *label, const weir_batch *batch);
    int (*precommit)(weir_sink *sink, const char *label, weir_prepared *prepared);
    /// Returns a weir_verdict.
    int (*commit)(weir_sink *sink, weir_transaction transaction, weir_bytes handle);
    int (*abort)(weir_sink *sink, weir_transaction transaction);
} weir_bare;

/// An interface that the sink cannot work without. The host names the grant if it is missing.
typedef struct {
    const char *name; ///< Such as WEIR_NEED_TCP.
    const char *why;  ///< For the operator.
} weir_need;

#define WEIR_NEED_TCP "wasi:sockets/tcp"
#define WEIR_NEED_HTTP "wasi:http/outgoing-handler"
#define WEIR_NEED_FOLDER "wasi:filesystem/preopens"
#define WEIR_MAX_NEEDS 8

typedef struct {
    const char *name;          ///< By convention, the file's name without `.wasm`.
    const char *version;       ///< Default "0.1.0".
    const char *summary;       ///< One line.
    const char *documentation; ///< Markdown. Default: the summary.
    weir_need needs[WEIR_MAX_NEEDS];
    size_t size;              ///< `sizeof(weir_sink)`. The SDK allocates the struct, and zeroes it.
    const weir_field *config; ///< Ends in `{0}`. NULL if there are no keys.

    /// Optional. Runs once in each instance, after the config is filled in. It must change nothing
    /// at the target.
    int (*open)(weir_sink *sink, const weir_setup *setup, weir_profile *profile);
    /// Optional. Frees what the sink holds, in native tests and after a failed `open`. The host
    /// drops an instance without it.
    void (*close)(weir_sink *sink);

    // Fill in exactly one of these, or `changes`. Only `bare` gets empty batches.
    weir_staged staged;
    weir_keyed keyed;
    weir_deferred deferred;
    weir_simple simple;
    weir_bare bare;

    /// Optional, with `bare`. Commits transactions of one epoch, and sets a verdict for each. It may
    /// run again with any subset, and after single commits.
    int (*commit_all)(weir_sink *sink, const weir_decided *all, size_t count, weir_verdict *verdicts);
    /// Members for the top of the config's schema, as JSON: `WEIR_LIST("\"x-weir-needs-fields\": true")`.
    const char *const *schema_hints;
    /// A pattern, in the place of `staged` and the others.
    weir_changes changes;
    /// With `bare`, in the place of its `invoke`.
    weir_table table;
} weir_plugin;

/// The sink that the module exports. The sink's author defines it.
extern const weir_plugin weir_export;

#ifdef __cplusplus
}
#endif
