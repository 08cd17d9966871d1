//! The SDKs: new projects, the Valkey examples, and the network in each language.

mod checked;
mod copies;
mod dev;
mod examples;
mod folder_sink;
mod libraries;
mod near_c;
mod network;
mod new;
mod programs;
mod valkey;
