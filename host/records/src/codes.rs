//! The error codes of plugins and of the engine that runs them.

weir_protocol::codes! {
    ENGINE_START = "engine-start", Host, Never,
        "Weir could not start the WebAssembly engine.",
        "Check that the processor is supported (x86-64 or arm64) and that the process may map executable memory.";
    PLUGIN_CACHE = "plugin-cache", User, Never,
        "The folder for compiled plugins is unusable, or other users can write to it.",
        "Make the user that runs Weir the owner of the folder and set its mode to 0700, or configure another folder.";
    PLUGIN_FOLDER = "plugin-folder", User, Never,
        "Weir cannot read the plugin folder.",
        "Check the path under `plugins` and its permissions.";
    PLUGIN_FILE = "plugin-file", User, Never,
        "The plugin's file is unreadable, or has an invalid name.",
        "Check the file and its permissions. Its name must consist of lower-case letters, digits, `-` and `_`, and end in `.wasm`.";
    PLUGIN_SIZE = "plugin-size", User, Never,
        "The plugin's file is too large.",
        "Strip the debug information from the file.";
    PLUGIN_NOT_WASM = "plugin-not-wasm", User, Never,
        "The file is not WebAssembly, or it is damaged.",
        "Build or copy the plugin again.";
    PLUGIN_CORE_MODULE = "plugin-core-module", User, Never,
        "The file is a WebAssembly program, but a plugin must be a library.",
        "Build it as a WASI reactor: with `-buildmode=c-shared` in Go, `-mexec-model=reactor` in C and Zig, or as a `cdylib` in Rust.";
    CONTRACT_MISSING = "contract-missing", User, Never,
        "The plugin does not export the sink interface.",
        "Build the plugin against a supported version of the plugin contract (the WIT files in `wit/`).";
    CONTRACT_VERSION = "contract-version", User, Never,
        "The plugin was built for a version of the plugin contract that this version of Weir does not support.",
        "Rebuild an older plugin: run `weir new --update` in its project, or generate its bindings again. First run Weir 0.6.0 until nothing is pending. For a newer plugin, upgrade Weir.";
    CONTRACT_SHAPE = "contract-shape", Plugin, Never,
        "The plugin's sink interface has the right name but the wrong types.",
        "Build the plugin against an unchanged copy of the released WIT files in `wit/`.";
    PLUGIN_IMPORT = "plugin-import", Plugin, Never,
        "The plugin imports an interface that Weir does not provide.",
        "Build the plugin without that import. A plugin may import WASI preview 1, the interfaces of WASI 0.2, `weir:net`, `weir:schema`, `weir:table` and `weir:trust`.";
    PLUGIN_COMPILE = "plugin-compile", Plugin, Never,
        "Weir cannot compile the plugin.",
        "Build the plugin without threads and experimental WebAssembly features. For exceptions in C or C++, pass `-mllvm -wasm-use-legacy-eh=false` to clang.";
    PLUGIN_ASYNC = "plugin-async", Plugin, Never,
        "The plugin needs WASI 0.3 or its asynchronous calls, which Weir does not provide.",
        "Build the plugin for WASI 0.2: pass `--sync` to componentize-qjs, use `--target wasm32-wasip2` in Rust, and generate bindings without `async`.";
    PLUGIN_DESCRIPTION = "plugin-description", Plugin, Never,
        "The metadata that the plugin reports about itself is invalid.",
        "Correct the value that the plugin's `describe` returns.";
    PLUGIN_START = "plugin-start", Plugin, Later,
        "Weir could not start an instance of the plugin.",
        "Read the message and the plugin's last log lines. If the plugin needs more memory, raise `limits.memory`.";
    GRANT_HTTP = "grant-http", User, Never,
        "An address under `grant` does not have the form `host:port`.",
        "Write the host name or address and the port, without scheme and path: `127.0.0.1:8030`.";
    GRANT_FOLDER = "grant-folder", User, Later,
        "Weir cannot open a folder that is listed under `grant.folders`.",
        "Create the folder, or correct its path under `grant.folders`.";
    GRANT_CA = "grant-ca", User, Never,
        "The file of trusted certificate authorities (CAs) is unreadable, or contains no certificate.",
        "Specify a PEM file with the certificates of the CAs that Weir should trust.";
    GRANT_CERTIFICATE = "grant-certificate", User, Never,
        "Weir cannot use the TLS client certificate or its private key.",
        "Set `grant.cert_file` and `grant.key_file` to PEM files. The private key must belong to the certificate, and must have no passphrase.";
    TCP_NOT_GRANTED = "tcp-not-granted", User, Never,
        "The plugin tried to resolve a host name, or to connect to an address, that its `grant` does not allow.",
        "Add the address to `grant.tcp` if the plugin should reach it. A Kafka sink needs every address that the brokers advertise.";
    HTTP_NOT_GRANTED = "http-not-granted", User, Never,
        "The plugin tried to send an HTTP request to an address that its `grant` does not allow.",
        "Add the address to `grant.http` if the plugin should reach it.";
    PLUGIN_UNAVAILABLE = "plugin-unavailable", Target, Later,
        "The plugin reports that its target is unreachable or busy.",
        "Check the target and the network. Weir retries.";
    PLUGIN_REFUSED = "plugin-refused", User, Never,
        "The plugin reports that its target rejects the configuration, the credentials or the schema.",
        "Correct the problem that the message describes, either in the sink's `config` or at the target.";
    PLUGIN_BAD_DATA = "plugin-bad-data", User, Never,
        "The target rejects a whole transaction because of some records, but does not say which records.",
        "Use the target's message to find the records, and correct them at the source.";
    PLUGIN_CONFLICT = "plugin-conflict", User, Never,
        "The target has a transaction that the ledger does not contain. This means that the ledger is out of date, for example because it was restored from a backup.",
        "Put the newest ledger back. Do not continue with an older, restored copy of the ledger.";
    DATA_LOST = "data-lost", Target, Never,
        "The plugin reports that its target has lost records after confirming that they were committed.",
        "Fix the cause at the target. Then start Weir again, so that it repeats the last commits. Only after that, load the records that are still missing, by hand or with `weir rewind`.";
    PART_UNKNOWN = "part-unknown", User, Never,
        "Weir does not know whether the target of a deferred sink has stored a part (one request). Sending it again could duplicate records, because the target may have forgotten the part's idempotency key.",
        "Check whether the part's records are in the target. If they are, run `weir resolve PIPELINE KEY --as committed`; if not, use `--as lost`.";
    PLUGIN_BROKEN = "plugin-broken", Plugin, Later,
        "The plugin reports a bug of its own.",
        "Report the error to the plugin's author, with the log lines.";
    PLUGIN_TRAP = "plugin-trap", Plugin, Later,
        "The plugin crashed.",
        "Report the error to the plugin's author, with the log lines.";
    PLUGIN_TIMEOUT = "plugin-timeout", Plugin, Later,
        "A call to the plugin exceeded its time limit.",
        "Check the target. If such long calls are normal, raise `limits.call`.";
    PLUGIN_MEMORY = "plugin-memory", User, Never,
        "The plugin exceeded its memory limit.",
        "Raise `limits.memory`. If the plugin buffers records, you can instead make checkpoints more frequent.";
    PLUGIN_TABLE = "plugin-table", Plugin, Never,
        "The plugin exceeded the size limit of a WebAssembly table.",
        "Report the error to the plugin's author.";
    PLUGIN_TRANSFER = "plugin-transfer", Plugin, Never,
        "The plugin passed too many bytes to the host in one call.",
        "Report the error to the plugin's author.";
    PLUGIN_HANDLE_SIZE = "plugin-handle-size", Plugin, Never,
        "The plugin returned a transaction handle that is too large. The handle is the value that Weir stores to commit a prepared transaction later.",
        "Report the error to the plugin's author. A handle should identify the prepared data, not contain it.";
    PLUGIN_REJECTION = "plugin-rejection", Plugin, Never,
        "The plugin rejected a record that is not in the batch, or rejected the same record twice.",
        "Report the error to the plugin's author.";
    PLUGIN_PROFILE = "plugin-profile", Plugin, Never,
        "The plugin's `open` function returned an invalid profile (the list of the sink's capabilities).",
        "Report the error to the plugin's author.";
    PLUGIN_ANSWER = "plugin-answer", Plugin, Never,
        "The plugin returned a value that the plugin contract does not allow.",
        "Report the error to the plugin's author.";
    PLUGIN_CLOSE = "plugin-close", Host, Later,
        "Weir closed a plugin instance, but the instance's file operations did not finish in time.",
        "Check the disks and network mounts that hold the folders in `grant.folders`.";
    PLUGIN_DEAD = "plugin-dead", Host, Later,
        "The host called a plugin instance that had already failed.",
        "Report this bug to Weir's maintainers, with the log.";
    HANDLE_FORMAT = "handle-format", User, Never,
        "Another version of the plugin prepared a transaction, and the loaded version cannot commit it because it does not support the transaction's handle format.",
        "Run a version of the plugin that supports this handle format until all pending transactions are committed.";
    WRONG_INSTANCE = "wrong-instance", Host, Never,
        "The host passed a transaction to an instance of the wrong sink or lane.",
        "Report this bug to Weir's maintainers, with the log.";
    COLUMN_MISSING = "column-missing", Plugin, Never,
        "A writer of the plugin asks for record boundaries, but the batch does not have them.",
        "Let the plugin return the same profile from `open` in every role.";
}
