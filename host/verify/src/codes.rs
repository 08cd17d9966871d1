//! The error codes of `weir verify`. `weir explain CODE` prints the page of each code.

weir_protocol::codes! {
    /// `weir verify` cannot open the plugin. The config, grants or limits are wrong, the target is
    /// unreachable, or the plugin's `open` function fails.
    ///
    /// **What to do:** Fix the problem that the message describes. For details, run `weir explain`
    /// with the error code at the end of the message.
    VERIFY_TARGET = "verify-target", User, Never, "The plugin does not open with the config given to `weir verify`.";

    /// A test record for `weir verify`, with its line feed, exceeds `max-batch-bytes` in the
    /// plugin's profile.
    ///
    /// **What to do:** Use smaller records under `input` in the configuration of `weir verify`, or
    /// raise the limit in the plugin's profile.
    VERIFY_SAMPLE = "verify-sample", User, Never, "A record of the conformance suite is larger than the largest batch that the plugin accepts.";

    /// The `count` command of `weir verify` failed, printed something other than a number, or ran
    /// for more than a minute.
    ///
    /// **What to do:** Run the command yourself in the folder of that configuration file. It must
    /// print the number of visible records, even if the target is empty. An example is
    /// `cat out/*.jsonl 2>/dev/null | wc -l`.
    VERIFY_COUNT = "verify-count", User, Never, "The command that counts the target's records for the conformance suite failed.";

    /// The `read` command of `weir verify` failed, or ran for more than a minute.
    ///
    /// **What to do:** Run the command yourself in the folder of that configuration file. It must
    /// print each visible record on its own line, and it must succeed even if the target is empty.
    /// An example is `find out -name '*.jsonl' -exec cat {} +`.
    VERIFY_READ = "verify-read", User, Never, "The command that prints the target's records for the conformance suite failed.";

    /// A `start` or `stop` command under `failures` failed, or ran for more than a minute. The
    /// target may still be failing.
    ///
    /// **What to do:** Run both commands yourself in the folder of that configuration file. Each
    /// must succeed whether or not the target is already failing, and `stop` must make the target
    /// healthy again.
    VERIFY_FAILURES = "verify-failures", User, Never, "A command that starts or stops a failure of the target for the conformance suite failed.";
}
