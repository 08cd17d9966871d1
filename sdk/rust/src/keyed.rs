//! The sink pattern for key-value targets. Implement [`KeyedSink`]. Each record is stored under its
//! id, so a replay overwrites the first write and makes no duplicate.

use schemars::JsonSchema;
use serde::de::DeserializeOwned;

use crate::{
    About, Batch, Error, Guarantee, Plugin, Prepared, Profile, Rejection, Setup, Sink, Transaction,
    Verdict, Wishes,
};

/// An idempotent sink. Export it with `export!(Keyed<MySink>)`. Its records are visible before
/// their checkpoint is complete, and triggers in the target see repeated writes.
pub trait KeyedSink: Sized {
    /// The sink's name. By convention, this is the component's file name without `.wasm`.
    const NAME: &'static str;
    /// A description of the sink in one line, which `weir plugins inspect` shows.
    const SUMMARY: &'static str = "Stores each record under its id.";
    /// The sink's documentation, in Markdown. The default is the summary.
    const DOCUMENTATION: &'static str = Self::SUMMARY;
    /// The WASI interfaces that the sink needs, each with a reason. See [`About::needs`].
    const NEEDS: &'static [(&'static str, &'static str)] = &[];
    /// The sink's configuration, from which the SDK derives a JSON Schema. See [`Plugin::Config`].
    type Config: DeserializeOwned + JsonSchema;

    /// Opens the sink. The host calls this once in each instance, including instances that never
    /// write. It must change nothing at the target.
    fn open(config: Self::Config, setup: &Setup) -> Result<Self, Error>;

    /// Returns a name for the place that the sink writes to, without credentials. The name must
    /// stay the same from run to run.
    fn target(&self) -> String;

    /// Adjusts the default profile, for example to ask for keys, timestamps, headers or smaller
    /// batches.
    fn profile(&self, default: Profile) -> Profile {
        default
    }

    /// Returns the sink's further options. Override this to accept gaps in the record numbers, or
    /// to limit the size of a transaction.
    fn wishes(&self) -> Wishes {
        Wishes::default()
    }

    /// Stores each record under [its id](Batch::id), and returns the records that the target can
    /// never accept. All other records must be durable when this returns. The batch is never empty.
    fn put(&mut self, batch: Batch<'_>) -> Result<Vec<Rejection>, Error>;
}

/// The adapter that turns a [`KeyedSink`] into a [`Plugin`], for `export!`.
pub struct Keyed<S>(S);

impl<S: KeyedSink> Plugin for Keyed<S> {
    const ABOUT: About = About {
        name: S::NAME,
        summary: S::SUMMARY,
        documentation: S::DOCUMENTATION,
        guarantee: Guarantee::Idempotent,
        handle_formats: &["empty/1"],
        needs: S::NEEDS,
    };
    type Config = S::Config;

    fn open(config: S::Config, setup: &Setup) -> Result<(Self, Profile), Error> {
        let sink = S::open(config, setup)?;
        let profile = sink.profile(Profile {
            ends: true,
            ..Profile::new(sink.target())
        });
        Ok((Self(sink), profile))
    }
}

impl<S: KeyedSink> Sink for Keyed<S> {
    /// The number of stored records.
    type Open = u64;
    type Error = Error;

    fn wishes(&self) -> Wishes {
        self.0.wishes()
    }

    fn begin(&mut self, _: &Transaction) -> Result<u64, Error> {
        Ok(0)
    }

    fn invoke(&mut self, records: u64, batch: Batch<'_>) -> Result<(u64, Vec<Rejection>), Error> {
        let rejections = if batch.count == 0 {
            Vec::new()
        } else {
            self.0.put(batch)?
        };
        Ok((records + batch.taken(&rejections), rejections))
    }

    fn precommit(&mut self, records: u64) -> Result<Prepared, Error> {
        Ok(Prepared {
            handle: Vec::new(),
            records: records.try_into().ok(),
        })
    }

    fn commit(&mut self, _: &Transaction, _: &[u8]) -> Result<Verdict, Error> {
        Ok(Verdict::AlreadyCommitted)
    }

    fn abort(&mut self, _: &Transaction) -> Result<(), Error> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::unavailable;
    use crate::{Instance, testing};

    /// Rejects the first record of each batch, and fails at the split `down`.
    struct Store;

    impl KeyedSink for Store {
        const NAME: &'static str = "store";
        type Config = ();

        fn open((): (), _: &Setup) -> Result<Self, Error> {
            Ok(Self)
        }
        fn target(&self) -> String {
            "memory".into()
        }
        fn profile(&self, default: Profile) -> Profile {
            Profile {
                keys: true,
                ..default
            }
        }
        fn put(&mut self, batch: Batch<'_>) -> Result<Vec<Rejection>, Error> {
            if batch.split == "down" {
                Err(unavailable("down"))
            } else {
                Ok(vec![Rejection {
                    index: 0,
                    reason: "no".into(),
                }])
            }
        }
    }

    #[test]
    fn a_transaction_counts_the_stored_records_and_has_nothing_to_commit() -> Result<(), Error> {
        let (mut sink, profile) = Instance::<Keyed<Store>>::open(&testing::setup("null"))?;
        assert_eq!(
            profile,
            Profile {
                ends: true,
                keys: true,
                ..Profile::new("memory".into())
            }
        );
        sink.begin("a")?;
        assert_eq!(sink.invoke("a", Batch::EMPTY)?, []);
        for first in [0, 3] {
            assert_eq!(
                sink.invoke("a", &testing::batch("split", first, ["x", "y", "z"]))?
                    .len(),
                1
            );
        }
        assert_eq!(
            sink.precommit("a")?,
            Prepared {
                handle: Vec::new(),
                records: Some(4)
            }
        );
        assert_eq!(sink.commit("a", b"")?, Verdict::AlreadyCommitted);
        Ok(())
    }

    #[test]
    fn a_failed_put_fails_the_transaction() -> Result<(), Error> {
        let mut sink = testing::open::<Keyed<Store>>("null")?;
        assert_eq!(
            testing::deliver(&mut sink, "a", &testing::batch("down", 0, ["x"])),
            Err(unavailable("down"))
        );
        assert_eq!(sink.precommit("a"), Err(unavailable("down")));
        Ok(())
    }
}
