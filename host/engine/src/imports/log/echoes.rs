//! The lanes of a sink meet the same things. One of them warns for all.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::Origin;

const KEPT: Duration = Duration::from_secs(3600);
const MAX_KEPT: usize = 1000;

/// The lane and the time of a plugin's latest warnings.
#[derive(Debug, Default)]
pub(crate) struct Echoes(Mutex<HashMap<String, (u32, Instant)>>);

impl Origin {
    /// Whether another lane has lately given this warning.
    pub(super) fn is_echo(&self, warning: &str) -> bool {
        let mut said = self.echoes.0.lock().unwrap_or_else(PoisonError::into_inner);
        let key = format!("{}/{}/{}/{warning}", self.pipeline, self.sink, self.role);
        if said
            .get(&key)
            .is_some_and(|(lane, at)| *lane != self.lane && at.elapsed() < KEPT)
        {
            return true;
        }
        if said.len() >= MAX_KEPT {
            said.clear();
        }
        said.insert(key, (self.lane, Instant::now()));
        false
    }
}

#[cfg(test)]
mod tests {
    use super::Origin;

    #[test]
    fn only_another_lane_of_the_same_sink_is_silent() {
        let first = Origin::default();
        let second = Origin {
            lane: 1,
            ..first.clone()
        };
        let other = Origin {
            lane: 1,
            sink: "other".into(),
            ..first.clone()
        };
        assert_eq!(
            [&first, &second, &first, &other].map(|origin| origin.is_echo("a")),
            [false, true, false, false]
        );
        assert!(!second.is_echo("b"));
    }
}
