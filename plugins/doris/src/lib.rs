//! The Doris sink. Its code is in `loader/`, because a crate that exports a sink cannot serve
//! another one.

weir_sdk::export!(
    weir_doris_loader::TwoPhase<weir_sdk::http::WasiHttp>,
    look,
    migrate
);
