//! The error codes of `weir verify`. `weir explain CODE` prints the page of each code.

weir_protocol::codes! {
    VERIFY_TARGET = "verify-target", User, Never, "The plugin does not open with the config given to `weir verify`.";
    VERIFY_SAMPLE = "verify-sample", User, Never, "A record of the conformance suite is larger than the largest batch that the plugin accepts.";
    VERIFY_COUNT = "verify-count", User, Never, "The command that counts the target's records for the conformance suite failed.";
    VERIFY_READ = "verify-read", User, Never, "The command that prints the target's records for the conformance suite failed.";
    VERIFY_FAILURES = "verify-failures", User, Never, "A command that starts or stops a failure of the target for the conformance suite failed.";
}
