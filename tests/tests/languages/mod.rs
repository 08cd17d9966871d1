//! The SDKs: new projects, the Valkey examples, and the network in each language.

mod copies;
mod dev;
mod examples;
mod libraries;
mod near_c;
mod network;
mod new;
mod released;
mod valkey;
