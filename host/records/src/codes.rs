//! The error codes of plugins and of the engine that runs them.

weir_protocol::codes! {
    /// Weir could not start the WebAssembly engine.
    ENGINE_START = "engine-start", Host, Never,
        "Weir could not start the WebAssembly engine.",
        "Check that the processor is supported (x86-64 or arm64) and that the process may map executable memory.";

    /// Weir cannot use the cache folder for compiled plugins, or other users can write to that
    /// folder.
    PLUGIN_CACHE = "plugin-cache", User, Never,
        "The folder for compiled plugins is unusable, or other users can write to it.",
        "Make the user that runs Weir the owner of the folder and set its mode to 0700, or configure another folder.";

    /// Weir cannot read the plugin folder.
    PLUGIN_FOLDER = "plugin-folder", User, Never,
        "Weir cannot read the plugin folder.",
        "Check the path under `plugins` and its permissions.";

    /// The plugin's file is unreadable, or has an invalid name.
    PLUGIN_FILE = "plugin-file", User, Never,
        "The plugin's file is unreadable, or has an invalid name.",
        "Check the file and its permissions. Its name must consist of lower-case letters, digits, `-` and `_`, and end in `.wasm`.";

    /// The plugin's file is too large. The limit is 256 MiB.
    PLUGIN_SIZE = "plugin-size", User, Never,
        "The plugin's file is too large.",
        "Strip the debug information from the file.";

    /// The plugin's file is not WebAssembly, or it is damaged.
    PLUGIN_NOT_WASM = "plugin-not-wasm", User, Never,
        "The file is not WebAssembly, or it is damaged.",
        "Build or copy the plugin again.";

    /// The plugin's file is a WASI preview 1 program, which runs once and exits. A plugin must be a
    /// library, which WASI calls a reactor. [Languages](../reference/languages.md) has the flags
    /// for further compilers.
    PLUGIN_CORE_MODULE = "plugin-core-module", User, Never,
        "The file is a WebAssembly program, but a plugin must be a library.",
        "Build it as a WASI reactor: with `-buildmode=c-shared` in Go, `-mexec-model=reactor` in C and Zig, or as a `cdylib` in Rust.";

    /// A plugin under `sinks` does not export the sink interface, or one under `steps` does not
    /// export the step interface.
    CONTRACT_MISSING = "contract-missing", User, Never,
        "The plugin does not export the sink interface.",
        "Build the plugin against a supported version of the plugin contract (the WIT files in `wit/`).";

    /// The plugin was built for a version of the plugin contract (Weir's WIT interfaces) that this
    /// version of Weir does not support.
    CONTRACT_VERSION = "contract-version", User, Never,
        "The plugin was built for a version of the plugin contract that this version of Weir does not support.",
        "Rebuild an older plugin: run `weir new --update` in its project, or generate its bindings again. First run Weir 0.6.0 until nothing is pending. For a newer plugin, upgrade Weir.";

    /// The plugin exports a sink interface with the right name, but a function is missing or has
    /// the wrong types. A WASI preview 1 module must also export `memory` and `cabi_realloc`.
    CONTRACT_SHAPE = "contract-shape", Plugin, Never,
        "The plugin's sink interface has the right name but the wrong types.",
        "Build the plugin against an unchanged copy of the released WIT files in `wit/`.";

    /// The plugin imports an interface that Weir does not provide. If the import is from the module
    /// `env`, it is a function that the linker did not find when the plugin was built.
    PLUGIN_IMPORT = "plugin-import", Plugin, Never,
        "The plugin imports an interface that Weir does not provide.",
        "Build the plugin without that import. A plugin may import WASI preview 1, the interfaces of WASI 0.2, `weir:net`, `weir:schema`, `weir:table` and `weir:trust`.";

    /// Weir cannot compile the plugin.
    PLUGIN_COMPILE = "plugin-compile", Plugin, Never,
        "Weir cannot compile the plugin.",
        "Build the plugin without threads and experimental WebAssembly features. For exceptions in C or C++, pass `-mllvm -wasm-use-legacy-eh=false` to clang.";

    /// The plugin needs WASI 0.3 or its asynchronous calls, which Weir does not provide.
    PLUGIN_ASYNC = "plugin-async", Plugin, Never,
        "The plugin needs WASI 0.3 or its asynchronous calls, which Weir does not provide.",
        "Build the plugin for WASI 0.2: pass `--sync` to componentize-qjs, use `--target wasm32-wasip2` in Rust, and generate bindings without `async`.";

    /// The description that the plugin returns from its `describe` function is invalid.
    PLUGIN_DESCRIPTION = "plugin-description", Plugin, Never,
        "The metadata that the plugin reports about itself is invalid.",
        "Correct the value that the plugin's `describe` returns.";

    /// Weir could not start an instance of the plugin. It retries with a new instance.
    PLUGIN_START = "plugin-start", Plugin, Later,
        "Weir could not start an instance of the plugin.",
        "Read the message and the plugin's last log lines. If the plugin needs more memory, raise `limits.memory`.";

    /// An address under `grant` does not have the form `host:port`.
    GRANT_HTTP = "grant-http", User, Never,
        "An address under `grant` does not have the form `host:port`.",
        "Write the host name or address and the port, without scheme and path: `127.0.0.1:8030`.";

    /// Weir cannot open a folder that is listed under `grant.folders`. The pipeline retries
    /// according to its `restart` options.
    GRANT_FOLDER = "grant-folder", User, Later,
        "Weir cannot open a folder that is listed under `grant.folders`.",
        "Create the folder, or correct its path under `grant.folders`.";

    /// The file with the certificate authorities (CAs) that a sink should trust is unreadable, or
    /// contains no certificate.
    GRANT_CA = "grant-ca", User, Never,
        "The file of trusted certificate authorities (CAs) is unreadable, or contains no certificate.",
        "Specify a PEM file with the certificates of the CAs that Weir should trust.";

    /// Weir cannot use a sink's TLS client certificate or its private key.
    GRANT_CERTIFICATE = "grant-certificate", User, Never,
        "Weir cannot use the TLS client certificate or its private key.",
        "Set `grant.cert_file` and `grant.key_file` to PEM files. The private key must belong to the certificate, and must have no passphrase.";

    /// Weir blocked a plugin's lookup of, or connection to, an address that its grants do not
    /// allow.
    TCP_NOT_GRANTED = "tcp-not-granted", User, Never,
        "The plugin tried to resolve a host name, or to connect to an address, that its `grant` does not allow.",
        "Add the address to `grant.tcp` if the plugin should reach it. A Kafka sink needs every address that the brokers advertise.";

    /// Weir blocked a plugin's HTTP request to an address that its grants do not allow.
    HTTP_NOT_GRANTED = "http-not-granted", User, Never,
        "The plugin tried to send an HTTP request to an address that its `grant` does not allow.",
        "Add the address to `grant.http` if the plugin should reach it.";

    /// A sink's plugin reports that its target is unreachable or overloaded.
    PLUGIN_UNAVAILABLE = "plugin-unavailable", Target, Later,
        "The plugin reports that its target is unreachable or busy.",
        "Check the target and the network. Weir retries.";

    /// A sink's target does not accept the sink's config, the credentials or the schema. A pipeline
    /// with secret files or certificate files first retries for 10 minutes, because a
    /// [rotation](../reference/operations.md#rotation-of-secrets-and-certificates) may be under
    /// way.
    PLUGIN_REFUSED = "plugin-refused", User, Never,
        "The plugin reports that its target rejects the configuration, the credentials or the schema.",
        "Correct the problem that the message describes, either in the sink's `config` or at the target.";

    /// A step's plugin does not accept its `config`, or the format or the columns of its input. No
    /// target is involved, so a retry cannot help.
    STEP_REFUSED = "step-refused", User, Never,
        "A step's plugin refuses its configuration or its input.",
        "Correct the step as the message says, or put a `format` or `map` step before it.";

    /// The target rejects a whole transaction because of some bad records, but does not say which
    /// ones. If the pipeline has a `dead_letter` sink, Weir searches for the bad records itself. It
    /// then stops only if the target accepts each record separately but rejects them together.
    ///
    /// Or add a `dead_letter` sink.
    PLUGIN_BAD_DATA = "plugin-bad-data", User, Never,
        "The target rejects a whole transaction because of some records, but does not say which records.",
        "Use the target's message to find the records, and correct them at the source.";

    /// The target has a transaction of this pipeline that the ledger does not know, so the ledger
    /// is out of date.
    PLUGIN_CONFLICT = "plugin-conflict", User, Never,
        "The target has a transaction that the ledger does not contain. This means that the ledger is out of date, for example because it was restored from a backup.",
        "Put the newest ledger back. Do not continue with an older, restored copy of the ledger.";

    /// A sink's plugin reports that its target has lost records which it had already confirmed. The
    /// pipeline stops.
    DATA_LOST = "data-lost", Target, Never,
        "The plugin reports that its target has lost records after confirming that they were committed.",
        "Fix the cause at the target. Then start Weir again, so that it repeats the last commits. Only after that, load the records that are still missing, by hand or with `weir rewind`.";

    /// The target of a [deferred sink](../reference/deferred-sinks.md) may already have stored a
    /// part, and may have forgotten its idempotency key. Sending that request again could duplicate
    /// its records.
    PART_UNKNOWN = "part-unknown", User, Never,
        "Weir does not know whether the target of a deferred sink has stored a part (one request). Sending it again could duplicate records, because the target may have forgotten the part's idempotency key.",
        "Check whether the part's records are in the target. If they are, run `weir resolve PIPELINE KEY --as committed`; if not, use `--as lost`.";

    /// The plugin reports a bug in its own code. Weir retries with a new instance.
    PLUGIN_BROKEN = "plugin-broken", Plugin, Later,
        "The plugin reports a bug of its own.",
        "Report the error to the plugin's author, with the log lines.";

    /// The plugin crashed. Weir retries with a new instance. The message shows the source file and
    /// line if the plugin logged a Rust or Go panic, a failed C `assert` or a Python traceback. For
    /// an uncaught Kotlin exception, it shows the exception's message.
    PLUGIN_TRAP = "plugin-trap", Plugin, Later,
        "The plugin crashed.",
        "Report the error to the plugin's author, with the log lines.";

    /// A call to the plugin exceeded its time limit. Weir retries with a new instance.
    PLUGIN_TIMEOUT = "plugin-timeout", Plugin, Later,
        "A call to the plugin exceeded its time limit.",
        "Check the target. If such long calls are normal, raise `limits.call`.";

    /// The plugin exceeded its memory limit.
    PLUGIN_MEMORY = "plugin-memory", User, Never,
        "The plugin exceeded its memory limit.",
        "Raise `limits.memory`. If the plugin buffers records, you can instead make checkpoints more frequent.";

    /// The plugin exceeded the size limit of a WebAssembly table.
    PLUGIN_TABLE = "plugin-table", Plugin, Never,
        "The plugin exceeded the size limit of a WebAssembly table.",
        "Report the error to the plugin's author.";

    /// The plugin passed too many bytes to the host in one call.
    PLUGIN_TRANSFER = "plugin-transfer", Plugin, Never,
        "The plugin passed too many bytes to the host in one call.",
        "Report the error to the plugin's author.";

    /// The plugin returned a handle that is larger than the limit of 64 KiB. A handle is the data
    /// that the plugin needs to commit a prepared transaction. The Kafka sink reaches the limit if
    /// one transaction writes to about 2,000 partitions.
    PLUGIN_HANDLE_SIZE = "plugin-handle-size", Plugin, Never,
        "The plugin returned a transaction handle that is too large. The handle is the value that Weir stores to commit a prepared transaction later.",
        "Report the error to the plugin's author. A handle should identify the prepared data, not contain it.";

    /// The plugin rejected a record that is not in the batch that it received, or it rejected the
    /// same record twice.
    PLUGIN_REJECTION = "plugin-rejection", Plugin, Never,
        "The plugin rejected a record that is not in the batch, or rejected the same record twice.",
        "Report the error to the plugin's author.";

    /// The plugin's `open` function returned an invalid profile, which is the description of the
    /// sink's target and limits.
    PLUGIN_PROFILE = "plugin-profile", Plugin, Never,
        "The plugin's `open` function returned an invalid profile (the list of the sink's capabilities).",
        "Report the error to the plugin's author.";

    /// The plugin returned a value that the plugin contract (Weir's WIT interfaces) does not allow.
    PLUGIN_ANSWER = "plugin-answer", Plugin, Never,
        "The plugin returned a value that the plugin contract does not allow.",
        "Report the error to the plugin's author.";

    /// Weir closed an instance of the plugin, but the instance's local file operations did not
    /// finish in time. The pipeline retries according to its `restart` options.
    PLUGIN_CLOSE = "plugin-close", Host, Later,
        "Weir closed a plugin instance, but the instance's file operations did not finish in time.",
        "Check the disks and network mounts that hold the folders in `grant.folders`.";

    /// The host called a plugin instance that had already failed. Weir retries with a new instance.
    PLUGIN_DEAD = "plugin-dead", Host, Later,
        "The host called a plugin instance that had already failed.",
        "Report this bug to Weir's maintainers, with the log.";

    /// A prepared transaction is waiting for its commit, but this version of the plugin does not
    /// support the format of the transaction's handle, which is the data for its commit.
    HANDLE_FORMAT = "handle-format", User, Never,
        "Another version of the plugin prepared a transaction, and the loaded version cannot commit it because it does not support the transaction's handle format.",
        "Run a version of the plugin that supports this handle format until all pending transactions are committed.";

    /// The host passed a transaction to an instance of the wrong sink or lane.
    WRONG_INSTANCE = "wrong-instance", Host, Never,
        "The host passed a transaction to an instance of the wrong sink or lane.",
        "Report this bug to Weir's maintainers, with the log.";

    /// A writer of the plugin asks for record boundaries, although its committer did not.
    COLUMN_MISSING = "column-missing", Plugin, Never,
        "A writer of the plugin asks for record boundaries, but the batch does not have them.",
        "Let the plugin return the same profile from `open` in every role.";
}
