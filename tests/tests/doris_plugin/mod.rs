//! The Doris plugin as a component in the engine, against the emulated Doris: what is visible when,
//! and what each fault becomes.
//!
//! The plugin's own unit tests try every wording with a scripted target; these show that the same
//! holds through wasi:http, on a wire.

mod changes;
mod commit;
mod on_doris;
mod reach;
mod sweep;
mod target;
mod write;
