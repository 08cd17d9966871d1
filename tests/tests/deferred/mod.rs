//! Deferred delivery through the `http` sink, with real hosts. The webhook ignores the keys that it
//! knows. Unless a test says otherwise, each record arrives once, and no key has two bodies.

mod answers;
mod crashes;
mod examples;
mod fixture;
mod in_a_browser;
mod kills;
mod logins;
mod on_clickhouse;
mod operators;
mod refused;
mod repairs;
mod replay;
mod requests;
mod secrets;
mod splits;
mod trouble;
