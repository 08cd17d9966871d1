//! Adds advice to a panic that only a plugin has, and whose own message would not help.

use std::panic::{self, Location};

const TOKIO_LOOKUP: &str = "tokio needs a thread to look up a host name, and a plugin has no \
                            threads. Look the name up with `std::net::ToSocketAddrs`, and pass \
                            the IP addresses to tokio or to the library that uses it";

/// Installs a panic hook. All other panics go to the previous hook.
pub(super) fn add_advice() {
    let previous = panic::take_hook();
    panic::set_hook(Box::new(move |info| match info.location() {
        // The host finds the cause of a crash in a report of this form, which is Rust's own.
        Some(place) if is_tokio_lookup(place) => {
            eprintln!("thread 'main' panicked at {place}:\n{TOKIO_LOOKUP}")
        }
        _ => previous(info),
    }));
}

fn is_tokio_lookup(place: &Location) -> bool {
    let file = place.file();
    file.contains("/tokio") && file.ends_with("/src/net/addr.rs")
}
