//! The sink for Doris with decoupled storage. Its code is in `../doris/loader/`.

weir_sdk::export!(weir_doris_loader::Decoupled, deferred, migrate);
