//! Keeps the current keys, and decides when to renew them.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use super::{Keys, Source, login};
use crate::{Error, Transport};

/// How long before its end a session is renewed.
const EARLY: Duration = Duration::from_secs(300);
/// For keys whose end is unknown, such as those of a file.
const PERIOD: Duration = Duration::from_secs(60);
/// The least time between renewals of keys that the store accepts. A login may be slow to fail, or
/// may give the same old keys again.
const PAUSE: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(crate) struct Keyring(Mutex<Option<Held>>);

struct Held {
    keys: Keys,
    /// Counts the logins.
    serial: u64,
    /// When the last login ended, even if it failed.
    checked: SystemTime,
    good_for: Duration,
    /// Whether the store has refused a request with these keys.
    is_doubted: bool,
}

impl Keyring {
    /// The keys for the next request, and their serial number. If a renewal fails, the old keys
    /// serve until the store refuses them. AWS accepts a machine's keys longer while it cannot
    /// renew them.
    pub(crate) fn keys(
        &self,
        source: &Source,
        transport: &impl Transport,
    ) -> Result<(Keys, u64), Error> {
        // Other threads wait here for the same login.
        let mut held = self.held();
        let is_fresh = |old: &&Held| {
            !old.is_doubted
                && transport
                    .now()
                    .duration_since(old.checked)
                    .is_ok_and(|age| age < old.good_for)
        };
        if let Some(old) = held.as_ref().filter(is_fresh) {
            return Ok((old.keys.clone(), old.serial));
        }
        let session = login::session(source, transport);
        let checked = transport.now();
        let held = match (session, held.as_mut()) {
            (Ok(login::Session { keys, ends }), old) => {
                let left = |ends: SystemTime| {
                    ends.duration_since(checked)
                        .unwrap_or_default()
                        .saturating_sub(EARLY)
                        .max(PAUSE)
                };
                let serial = old.map_or(0, |old| old.serial + 1);
                held.insert(Held {
                    keys,
                    serial,
                    checked,
                    good_for: ends.map_or(PERIOD, left),
                    is_doubted: false,
                })
            }
            (Err(_), Some(old)) if !old.is_doubted => {
                (old.checked, old.good_for) = (checked, PAUSE);
                old
            }
            (Err(error), _) => return Err(error.after("no credentials")),
        };
        Ok((held.keys.clone(), held.serial))
    }

    /// Makes the next request log in, unless the keys with this number are replaced already.
    pub(crate) fn doubt(&self, serial: u64) {
        if let Some(held) = self.held().as_mut().filter(|held| held.serial == serial) {
            held.is_doubted = true;
        }
    }

    pub(crate) fn current(&self) -> Option<Keys> {
        self.held().as_ref().map(|held| held.keys.clone())
    }

    fn held(&self) -> MutexGuard<'_, Option<Held>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
