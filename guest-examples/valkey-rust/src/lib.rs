//! Appends each record to a Valkey or Redis list, exactly once.

mod resp;

use weir_sdk::staged::{Outcome, Staged, StagedSink};
use weir_sdk::{Batch, Error, Rejection, Setup, Wishes};

weir_sdk::export!(Staged<Valkey>);

/// A script that fails does not roll back, so the note follows the move.
const SETTLE: &str = "
if ARGV[1] == 'commit' and redis.call('HEXISTS', KEYS[1], KEYS[2]) == 0 then
  while redis.call('LMOVE', KEYS[2], KEYS[3], 'LEFT', 'RIGHT') do end end
redis.call('HSETNX', KEYS[1], KEYS[2], ARGV[1])
return redis.call('UNLINK', KEYS[2])";

#[derive(serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct Config {
    /// The server, as host:port.
    server: String,
    /// The key of the list.
    list: String,
}

struct Valkey {
    config: Config,
    db: resp::Connection,
}

impl StagedSink for Valkey {
    const NAME: &str = "valkey-rust";
    const SUMMARY: &str = "Appends each record to a Valkey list (example in Rust).";
    const NEEDS: &[(&str, &str)] = &[("wasi:sockets/tcp", "It connects to `server`.")];
    type Config = Config;

    fn open(config: Config, setup: &Setup) -> Result<Self, Error> {
        Ok(Self {
            db: resp::Connection::open(&config.server, setup)?,
            config,
        })
    }

    fn target(&self) -> String {
        format!("valkey://{}/{}", self.config.server, self.config.list)
    }

    fn wishes(&self) -> Wishes {
        Wishes::default().gaps()
    }

    fn stage(&mut self, label: &str, batch: Batch<'_>) -> Result<Vec<Rejection>, Error> {
        self.db.call_with(
            &["RPUSH", label],
            batch.values()?.map(|(_, value)| value.unwrap_or_default()),
        )?;
        Ok(Vec::new())
    }

    fn staged(&mut self, label: &str) -> Result<u64, Error> {
        self.db.number(&["LLEN", label])
    }

    fn settle(&mut self, label: &str, outcome: Outcome) -> Result<(), Error> {
        self.db
            .number(&[
                "EVAL",
                SETTLE,
                "3",
                "weir:labels",
                label,
                &self.config.list,
                outcome.as_str(),
            ])
            .map(drop)
    }

    fn outcome(&mut self, label: &str) -> Result<Option<Outcome>, Error> {
        self.db
            .call(&["HGET", "weir:labels", label])?
            .map(|note| note.parse())
            .transpose()
    }
}
