//! The error codes of plugins and of the engine that runs them.

weir_protocol::codes! {
    ENGINE_START = "engine-start", Host, Never,
        "Weir could not start the WebAssembly engine.",
        "Check that the processor is supported (x86-64 or arm64) and that the process may map executable memory.";
    PLUGIN_CACHE = "plugin-cache", User, Never,
        "The folder for compiled plugins is unusable, or other users can write to it.",
        "Give the folder to the user that runs Weir and set its mode to 0700, or name another folder.";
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
        "Build the plugin against a supported version of the contract in `wit/`.";
    CONTRACT_VERSION = "contract-version", User, Never,
        "The plugin was built for a version of the contract that this host does not support.",
        "Use a plugin built for a supported version, or a host that supports the plugin's version.";
    CONTRACT_SHAPE = "contract-shape", Plugin, Never,
        "The plugin's sink interface has the right name but the wrong types.",
        "Build the plugin against an unchanged copy of the released contract.";
    PLUGIN_IMPORT = "plugin-import", Plugin, Never,
        "The plugin imports an interface that Weir does not provide.",
        "Build the plugin without that import. A plugin may import WASI preview 1, the interfaces of WASI 0.2, `weir:net`, `weir:schema` and `weir:trust`.";
    PLUGIN_COMPILE = "plugin-compile", Plugin, Never,
        "Weir cannot compile the plugin.",
        "Build the plugin without threads and experimental WebAssembly features. For exceptions in C or C++, give clang `-mllvm -wasm-use-legacy-eh=false`.";
    PLUGIN_ASYNC = "plugin-async", Plugin, Never,
        "The plugin needs WASI 0.3 or its asynchronous calls, which Weir does not provide.",
        "Build it for WASI 0.2: give componentize-qjs `--sync`, use `--target wasm32-wasip2` in Rust, and generate bindings without `async`.";
    PLUGIN_DESCRIPTION = "plugin-description", Plugin, Never,
        "The plugin's description is invalid.",
        "Correct the value that the plugin's `describe` returns.";
    PLUGIN_START = "plugin-start", Plugin, Later,
        "Weir could not start an instance of the plugin.",
        "Read the message and the plugin's last log lines. If the plugin needs more memory, raise `limits.memory`.";
    GRANT_HTTP = "grant-http", User, Never,
        "A granted address does not have the form `host:port`.",
        "Write the host name or address and the port, without scheme and path: `127.0.0.1:8030`.";
    GRANT_FOLDER = "grant-folder", User, Later,
        "Weir cannot open a granted folder.",
        "Create the folder, or correct its path under `grant.folders`.";
    GRANT_CA = "grant-ca", User, Never,
        "The file of certificate authorities is unreadable, or holds no certificate.",
        "Name a PEM file with the certificates of the authorities to trust.";
    GRANT_CERTIFICATE = "grant-certificate", User, Never,
        "Weir cannot use the client certificate or its key.",
        "Name PEM files under `grant.cert_file` and `grant.key_file`. The key must belong to the certificate, and have no passphrase.";
    TCP_NOT_GRANTED = "tcp-not-granted", User, Never,
        "The plugin looked up a name, or connected to an address, that is not granted.",
        "Add the address to `grant.tcp` if the plugin should reach it. A Kafka sink needs every address that the brokers advertise.";
    HTTP_NOT_GRANTED = "http-not-granted", User, Never,
        "The plugin sent an HTTP request to an address that is not granted.",
        "Add the address to `grant.http` if the plugin should reach it.";
    PLUGIN_UNAVAILABLE = "plugin-unavailable", Target, Later,
        "The plugin reports that its target is unreachable or busy.",
        "Check the target and the network. Weir retries.";
    PLUGIN_REFUSED = "plugin-refused", User, Never,
        "The plugin reports that its target refuses the config, the credentials or the schema.",
        "Correct the problem that the message names, in the sink's config or at the target.";
    PLUGIN_BAD_DATA = "plugin-bad-data", User, Never,
        "The target refuses a transaction because of some records, but does not name them.",
        "Use the target's message to find the records, and correct them at the source.";
    PLUGIN_CONFLICT = "plugin-conflict", User, Never,
        "The target knows a transaction that is missing from the ledger, so the ledger is older than the target.",
        "Put the newest ledger back. Do not continue with a restored copy.";
    DATA_LOST = "data-lost", Target, Never,
        "The plugin reports that records are gone which its target had confirmed.",
        "Mend the cause at the target. Start again, which repeats the last commits. Only then load the records that are still missing, by hand or with `weir rewind`.";
    PART_UNKNOWN = "part-unknown", User, Never,
        "The target of a deferred sink may hold a part, and may have forgotten its key.",
        "Look for the part's records at the target. Record the result with `weir resolve PIPELINE KEY --as committed` or `--as lost`, and start again.";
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
        "Raise `limits.memory`, or make epochs smaller if the plugin buffers records.";
    PLUGIN_TABLE = "plugin-table", Plugin, Never,
        "The plugin exceeded the size limit of a WebAssembly table.",
        "Report the error to the plugin's author.";
    PLUGIN_TRANSFER = "plugin-transfer", Plugin, Never,
        "The plugin passed too many bytes to the host in one call.",
        "Report the error to the plugin's author.";
    PLUGIN_HANDLE_SIZE = "plugin-handle-size", Plugin, Never,
        "The plugin returned a handle that is too large.",
        "Report the error to the plugin's author. A handle should identify the prepared data, not contain it.";
    PLUGIN_REJECTION = "plugin-rejection", Plugin, Never,
        "The plugin rejected a record outside the batch, or the same record twice.",
        "Report the error to the plugin's author.";
    PLUGIN_PROFILE = "plugin-profile", Plugin, Never,
        "The plugin's `open` returned an invalid profile.",
        "Report the error to the plugin's author.";
    PLUGIN_ANSWER = "plugin-answer", Plugin, Never,
        "The plugin returned a value that the contract does not allow.",
        "Report the error to the plugin's author.";
    PLUGIN_CLOSE = "plugin-close", Host, Later,
        "The local I/O of a closed plugin instance did not finish in time.",
        "Check the disks and network mounts behind the granted folders.";
    PLUGIN_DEAD = "plugin-dead", Host, Later,
        "The host called a plugin instance that had already failed.",
        "Report this bug to Weir's maintainers, with the log.";
    HANDLE_FORMAT = "handle-format", User, Never,
        "The loaded plugin does not support the handle format of a prepared transaction.",
        "Run a version of the plugin that supports this format until all its transactions are committed.";
    WRONG_INSTANCE = "wrong-instance", Host, Never,
        "The host passed a transaction to an instance of the wrong sink or lane.",
        "Report this bug to Weir's maintainers, with the log.";
    COLUMN_MISSING = "column-missing", User, Never,
        "The plugin asks for keys, timestamps, headers or record ends that the batch does not have.",
        "Use a source that provides this data, or configure the sink to work without it.";
}
