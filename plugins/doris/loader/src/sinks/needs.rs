//! The host interfaces that both sinks declare, with the hint that a user sees if one is not
//! granted.

/// Each interface that the sinks import, with the reason.
pub(super) const NEEDS: &[(&str, &str)] = &[(
    "wasi:http/outgoing-handler",
    "Stream Load is HTTP: grant host:port of every front end, and of every back end that they \
     redirect to",
)];
