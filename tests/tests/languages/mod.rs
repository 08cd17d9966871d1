//! The SDKs: new projects, the Valkey examples, and the network in each language.

mod network;
mod new;
mod released;
mod valkey;
