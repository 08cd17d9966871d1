//! Version 0.2.0 of the contract, and the deferred contract on its types.

super::guest::guest! {
    "../../wit/sink/since-v0.2.0",
    profile(from) {
        long_records: true,
        null_columns: true,
        also_known_as: from.also_known_as,
        labels_kept: from.labels_kept_s.map(seconds),
    }
}

super::sender::sender! { "weir:deferred/sender@0.1.0", send(call) {} }
