//! The one place where this workspace vouches that a fact is durable.

use weir_protocol::Durable;

/// Call this after the write of `fact` was acknowledged. For facts that were read, this process
/// must have made a synced write first.
#[allow(clippy::disallowed_methods, reason = "only the ledger may vouch")]
pub(crate) fn vouch<T>(fact: T) -> Durable<T> {
    Durable::attest(fact)
}
