//! The HTTP sink. Its code is in `sender/`, because a crate that exports a sink cannot serve
//! another one.

weir_sdk::export!(weir_http_sender::Http, deferred);
