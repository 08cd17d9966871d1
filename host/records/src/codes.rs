//! The codes of what goes wrong with plugins and with the engine that runs them.

weir_protocol::codes! {
    ENGINE_START = "engine-start", Host, Never,
        "The WebAssembly engine could not be started.",
        "Check that the processor is supported (x86-64 or arm64) and that the process may map executable memory.";
    PLUGIN_CACHE = "plugin-cache", User, Never,
        "The folder for compiled plugins cannot be used, or others than its owner can write it.",
        "Make it a folder of the user that runs Weir, with mode 0700, or name another one.";
    PLUGIN_FOLDER = "plugin-folder", User, Never,
        "The folder of plugins cannot be read.",
        "Check the path under `plugins` and its permissions.";
    PLUGIN_FILE = "plugin-file", User, Never,
        "The plugin's file cannot be read, or its name is not one a plugin can have.",
        "Check the file and its permissions; a name is lower-case letters, digits, `-` and `_`, and ends in `.wasm`.";
    PLUGIN_SIZE = "plugin-size", User, Never,
        "The plugin's file is larger than a plugin may be.",
        "Strip debug information from it.";
    PLUGIN_NOT_WASM = "plugin-not-wasm", User, Never,
        "The file is not WebAssembly, or it is damaged.",
        "Build it again, or copy it again.";
    PLUGIN_CORE_MODULE = "plugin-core-module", User, Never,
        "The file is a core module; a plugin is a component.",
        "Build for `wasm32-wasip2`, or run `wasm-tools component new` with the WASI adapter.";
    CONTRACT_MISSING = "contract-missing", User, Never,
        "The component does not export the sink interface.",
        "Build it against the folder `wit/` of a supported version.";
    CONTRACT_VERSION = "contract-version", User, Never,
        "The plugin was built against a version of the contract that this host does not serve.",
        "Use a plugin built against a supported version, or a host that serves the plugin's.";
    CONTRACT_SHAPE = "contract-shape", Plugin, Never,
        "The component's sink interface has the right name but other types.",
        "Build it against the released contract, unchanged.";
    PLUGIN_IMPORT = "plugin-import", Plugin, Never,
        "The plugin imports something that no grant can give.",
        "Build it without that import; a plugin may import the interfaces of WASI 0.2.";
    PLUGIN_COMPILE = "plugin-compile", Plugin, Never,
        "The component cannot be compiled.",
        "Build it with a current toolchain and without experimental WebAssembly features.";
    PLUGIN_DESCRIPTION = "plugin-description", Plugin, Never,
        "What the plugin says about itself is not acceptable.",
        "Correct what `describe` returns.";
    PLUGIN_START = "plugin-start", Plugin, Later,
        "An instance of the plugin could not be made.",
        "Read the message and the plugin's last log lines; if it needs more memory, raise `limits.memory`.";
    GRANT_HTTP = "grant-http", User, Never,
        "A granted address is not host:port.",
        "Write the host name or address and the port, without scheme and path: `127.0.0.1:8030`.";
    GRANT_FOLDER = "grant-folder", User, Later,
        "A granted folder cannot be opened.",
        "Create the folder, or correct its path under `grant.folders`.";
    GRANT_CA = "grant-ca", User, Never,
        "The file of certificate authorities cannot be read, or holds none.",
        "Name a PEM file with the certificates of the authorities to trust.";
    GRANT_CERTIFICATE = "grant-certificate", User, Never,
        "The client certificate or its key cannot be used.",
        "Name PEM files under `grant.cert_file` and `grant.key_file`. The key must belong to the certificate, and have no passphrase.";
    TCP_NOT_GRANTED = "tcp-not-granted", User, Never,
        "The plugin looked up a name, or connected to an address, that is not granted.",
        "Add the address to `grant.tcp` if the plugin should reach it. A Kafka sink needs every address that the brokers advertise.";
    HTTP_NOT_GRANTED = "http-not-granted", User, Never,
        "The plugin sent an HTTP request to an address that is not granted.",
        "Add the address to `grant.http` if the plugin should reach it.";
    PLUGIN_UNAVAILABLE = "plugin-unavailable", Target, Later,
        "The plugin says that the target cannot be reached, or is not able to answer now.",
        "Check the target and the network; Weir tries again.";
    PLUGIN_REFUSED = "plugin-refused", User, Never,
        "The plugin says that the target refuses the config, the credentials or the schema.",
        "Correct what the message names, in the sink's config or at the target.";
    PLUGIN_BAD_DATA = "plugin-bad-data", User, Never,
        "The plugin says that the target refuses the transaction because of some of its records, and cannot say which.",
        "Find the records by the target's message and correct them at the source.";
    PLUGIN_CONFLICT = "plugin-conflict", User, Never,
        "The target knows a transaction that the ledger does not: the ledger is older than the target.",
        "Put the newest ledger back; do not go on with a restored copy.";
    PLUGIN_BROKEN = "plugin-broken", Plugin, Later,
        "The plugin reports a bug of its own.",
        "Report it to the plugin's author, with the log lines.";
    PLUGIN_TRAP = "plugin-trap", Plugin, Later,
        "The plugin crashed.",
        "Report it to the plugin's author, with the log lines.";
    PLUGIN_TIMEOUT = "plugin-timeout", Plugin, Later,
        "A call did not return within the limit.",
        "Check the target; if calls take that long by nature, raise `limits.call`.";
    PLUGIN_MEMORY = "plugin-memory", User, Never,
        "The plugin asked for more memory than it may have.",
        "Raise `limits.memory`, or make checkpoints smaller if the plugin buffers.";
    PLUGIN_TABLE = "plugin-table", Plugin, Never,
        "The plugin asked for a larger table than it may have.",
        "Report it to the plugin's author.";
    PLUGIN_TRANSFER = "plugin-transfer", Plugin, Never,
        "The plugin handed over more bytes in one call than it may.",
        "Report it to the plugin's author.";
    PLUGIN_HANDLE_SIZE = "plugin-handle-size", Plugin, Never,
        "The plugin returned a prepared handle that is larger than a handle may be.",
        "Report it to the plugin's author: a handle names what is prepared, and does not carry it.";
    PLUGIN_REJECTION = "plugin-rejection", Plugin, Never,
        "The plugin rejected a record that is not in the batch, or one record twice.",
        "Report it to the plugin's author.";
    PLUGIN_PROFILE = "plugin-profile", Plugin, Never,
        "What the plugin asks for and promises after `open` is not acceptable.",
        "Report it to the plugin's author.";
    PLUGIN_ANSWER = "plugin-answer", Plugin, Never,
        "The plugin's answer is not a value of the contract.",
        "Report it to the plugin's author.";
    PLUGIN_CLOSE = "plugin-close", Host, Later,
        "Work that an ended instance had under way on this machine did not end in time.",
        "Check the disks and network mounts among the granted folders.";
    PLUGIN_DEAD = "plugin-dead", Host, Later,
        "An instance was called after a failure that ended it.",
        "Report it to Weir, with the log: the host should have made a new one.";
    HANDLE_FORMAT = "handle-format", User, Never,
        "A prepared handle has a format that the loaded plugin does not commit.",
        "Put back a version of the plugin that commits this format until nothing is owed.";
    WRONG_INSTANCE = "wrong-instance", Host, Never,
        "A transaction of one sink or lane was handed to an instance of another.",
        "Report it to Weir, with the log.";
    COLUMN_MISSING = "column-missing", User, Never,
        "The plugin asks for keys, timestamps, headers or record ends that the batch does not have.",
        "Use a source that has them, or configure the sink without.";
}
