//! The SDKs: new projects, the Valkey examples, and the network in each language.

mod examples;
mod libraries;
mod network;
mod new;
mod released;
mod valkey;
