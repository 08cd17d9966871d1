//! The error codes for mistakes in a configuration. `weir explain CODE` prints the page of each.

pub use weir_pipeline::codes::{CONFIG_EXPIRY_BUDGET, INTERNAL};

weir_protocol::codes! {
    /// The configuration file is missing, unreadable, not UTF-8, or larger than 1 MiB. By default,
    /// Weir reads `weir.yaml` in the current folder.
    ///
    /// **What to do:** Specify the file with `--config FILE`, or correct its permissions. If you
    /// have no configuration yet, `weir init` creates one.
    CONFIG_UNREADABLE = "config-unreadable", User, Never, "The configuration file cannot be read.";

    /// The configuration file is not valid YAML 1.2. Usually the line in the message, or the line
    /// before it, has wrong indentation, an unclosed quote or an unclosed bracket.
    ///
    /// Weir does not accept YAML tags, a second document in the same file, keys that are not words,
    /// recursive aliases, more than 64 levels of nesting, or more than 100,000 values.
    ///
    /// **What to do:** Correct the line that the message shows. Put a value in quotes if it begins
    /// with one of `{ [ & * ! | > ' " % @`, or if it contains `: ` or ` #`.
    CONFIG_SYNTAX = "config-syntax", User, Never, "The configuration file has invalid or unsupported YAML.";

    /// The same key appears twice in one YAML mapping.
    ///
    /// **What to do:** Remove or rename one of the two keys.
    CONFIG_DUPLICATE_KEY = "config-duplicate-key", User, Never, "A key appears twice in one mapping.";

    /// An option is misspelt, is in the wrong place, or belongs to another version of Weir.
    ///
    /// **What to do:** Use the option that the message suggests, or remove the unknown one.
    CONFIG_UNKNOWN_KEY = "config-unknown-key", User, Never, "An option is unknown or in the wrong place.";

    /// A required option is missing from the configuration.
    ///
    /// **What to do:** Add the option.
    CONFIG_MISSING_KEY = "config-missing-key", User, Never, "A required option is missing.";

    /// A value in the configuration has the wrong type. Weir reads YAML 1.2, in which `yes` is a
    /// string, not a boolean, and `007` without quotes is a number.
    ///
    /// **What to do:** Write a value of the type that the message asks for. To make a value a
    /// string, put it in quotes.
    CONFIG_WRONG_TYPE = "config-wrong-type", User, Never, "A value has the wrong type.";

    /// A value in the configuration is not allowed. It is out of range, it is not one of the
    /// allowed choices, or it contradicts another option.
    ///
    /// **What to do:** Correct the value as the message says.
    CONFIG_BAD_VALUE = "config-bad-value", User, Never, "A value has the right type but is not allowed.";

    /// The name of a pipeline or a sink is not allowed, because it becomes part of each
    /// transaction's label at the target.
    ///
    /// **What to do:** Use at most 63 lower-case letters, digits, `-` and `_`, and begin with a
    /// letter or a digit.
    CONFIG_BAD_NAME = "config-bad-name", User, Never, "A pipeline or a sink has an invalid name.";

    /// The configuration uses an environment variable that is not set, or whose value is not UTF-8.
    /// An empty value counts as set.
    ///
    /// **What to do:** Set the variable in the environment that starts Weir (`NAME=… weir run`, or
    /// `Environment=` in a systemd unit), or write the value into the file.
    CONFIG_MISSING_VARIABLE = "config-missing-variable", User, Never, "An environment variable that the configuration uses is not set.";

    /// The configuration contains `${`, but the text after it is not a variable name followed by
    /// `}`. Weir does not support default values such as `${NAME:-value}`.
    ///
    /// **What to do:** Write `${NAME}`, where the name has only letters, digits and underscores and
    /// does not begin with a digit. To read a file, write `${file:PATH}`, without variables in the
    /// path. If you need the literal text `${`, write `$${`.
    CONFIG_BAD_VARIABLE = "config-bad-variable", User, Never, "The text between `${` and `}` is not a variable name.";

    /// The file of a `${file:PATH}` is missing or unreadable, is a folder or a pipe, is larger than
    /// 64 KiB, or is not UTF-8 text.
    ///
    /// **What to do:** Use a regular file that contains only the secret, and allow the user that
    /// runs Weir to read it.
    CONFIG_SECRET_FILE = "config-secret-file", User, Never, "Weir cannot read a secret file that the configuration refers to.";

    /// The ledger's folder, the plugin folder, a granted folder or a certificate file does not
    /// exist. Weir does not create folders, because a missing one often means that a disk is not
    /// mounted.
    ///
    /// **What to do:** Create or mount the folder, or correct the path. A relative path starts at
    /// the folder of the configuration file.
    CONFIG_PATH_MISSING = "config-path-missing", User, Never, "A folder or a file that the configuration refers to does not exist.";

    /// A sink or a step uses a plugin that is neither built in nor in the plugin folder. The
    /// built-in plugins are `clickhouse`, `doris`, `doris-decoupled`, `file`, `http`, `iceberg`,
    /// `kafka`, `mysql`, `postgres` and `s3`. Any other plugin must be a file in the plugin folder:
    /// `plugin: my-sink` means `my-sink.wasm`. The steps `filter` and `map` need `vrl.wasm`, which
    /// `cargo install` does not build.
    ///
    /// **What to do:** Correct the plugin's name, copy its file into the plugin folder, or set that
    /// folder with `plugins: PATH`. `weir plugins` lists the available plugins. In Weir's source
    /// tree, `make steps` builds `build/steps/vrl.wasm`.
    CONFIG_PLUGIN_MISSING = "config-plugin-missing", User, Never, "The plugin is neither built in nor in the plugin folder.";

    /// The schema of a plugin's options is not a JSON Schema (draft 2020-12), or it refers to
    /// another document.
    ///
    /// **What to do:** Report the error to the plugin's author, or use another version of the
    /// plugin.
    CONFIG_PLUGIN_BROKEN = "config-plugin-broken", Plugin, Never, "A plugin's config schema is not a valid JSON Schema.";

    /// The `config` of a sink or a step has a missing or unknown option, or an invalid value.
    ///
    /// **What to do:** Correct the `config` as the message says. `weir plugins inspect PLUGIN`
    /// prints the plugin's schema and documentation.
    CONFIG_PLUGIN_REFUSES = "config-plugin-refuses", User, Never, "A sink's config does not match its plugin's schema.";

    /// A plugin cannot provide the pipeline's `delivery`. One that makes records visible before the
    /// commit supports only `at-least-once`, and a deferred sink does not support `at-most-once`.
    ///
    /// **What to do:** Set `delivery: at-least-once`, or use a transactional or idempotent plugin.
    /// `weir plugins` shows the class of each plugin. A pipeline with a window needs
    /// `delivery: exactly-once`, and its plugins must be transactional or deferred.
    CONFIG_GUARANTEE = "config-guarantee", User, Never, "A plugin does not support the pipeline's delivery guarantee.";

    /// A plugin needs access to something that the sink's `grant` does not allow.
    ///
    /// **What to do:** The message says why the plugin needs the access. If you agree, add the line
    /// that the message shows, and list only the servers or folders that are necessary.
    CONFIG_GRANT_MISSING = "config-grant-missing", User, Never, "A plugin needs a grant that its sink lacks.";

    /// An entry under `grant` is malformed. An address has a scheme or a path, or has no port. Or
    /// the path under which the plugin sees a folder is not absolute, or contains `.` or `..`. Or
    /// the name of a variable is invalid.
    ///
    /// **What to do:** Write an address as `host:port`, `*.domain:port` or `10.0.3.0/24:port`, a
    /// folder as `/path: ./folder`, and a variable as `NAME: value`.
    CONFIG_BAD_GRANT = "config-bad-grant", User, Never, "A grant is invalid.";

    /// Two sinks of one pipeline have the same plugin, `config` and grants, so the target would
    /// receive each record twice.
    ///
    /// **What to do:** Remove one of the sinks, or give them different tables, folders or prefixes.
    CONFIG_SAME_SINK = "config-same-sink", User, Never, "Two sinks of a pipeline write the same records to the same place.";

    /// The source reads a CDC stream (it has the option `changes`), but a sink or a step could
    /// leave wrong rows in the copy. For example, a sink has a `mode` that ignores deletes, a
    /// `filter` does not say what happens to a failing row, or the pipeline has a window.
    ///
    /// **What to do:** Follow the help line of the error. To store every change event as a row, set
    /// `deleted: false` in the sink's config.
    CONFIG_CHANGES = "config-changes", User, Never, "A sink or a step would mistake the deletes of a change stream for rows.";

    /// A step's plugin did not accept the step's program or config. Weir hides the plugin's message
    /// if it could reveal the value of a variable.
    ///
    /// **What to do:** Correct the step as the message says. In VRL, the language of `filter` and
    /// `map`, you must convert a value whose type is not certain, for example with
    /// `to_int!(.quantity)`.
    CONFIG_STEP = "config-step", User, Never, "A step's program or config has a mistake.";

    /// The pipeline has a source, step, option or value that cannot run on Flink, and the message
    /// says which. Nothing was changed.
    ///
    /// **What to do:** Remove the unsupported setting, or keep running the pipeline with
    /// `weir run`. To replace a `window` step, use Flink SQL.
    CONFIG_NOT_ON_FLINK = "config-not-on-flink", User, Never, "A part of the pipeline cannot run on Flink.";

    /// A plugin's file does not have the [expected SHA-256](../reference/sharing.md), so Weir does
    /// not use it.
    ///
    /// **What to do:** Download the correct file again. Change `sha256` only if you intended to
    /// change the plugin.
    PLUGIN_DIGEST = "plugin-digest", User, Never, "A plugin's file does not have the expected SHA-256.";
}
