//! The simplest sink pattern, which delivers at least once.

use schemars::JsonSchema;
use serde::de::DeserializeOwned;

use crate::{
    About, Batch, Error, Guarantee, Plugin, Prepared, Profile, Rejection, Setup, Sink, Transaction,
    Verdict, Wishes,
};

/// A sink for a target without transactions. It delivers at least once: after a failure, the host
/// writes the records since the last checkpoint again. Every such type is a [`Plugin`].
pub trait SimpleSink: Sized {
    /// The sink's name. By convention, this is the component's file name without `.wasm`.
    const NAME: &'static str;
    /// A description of the sink in one line, which `weir plugins inspect` shows.
    const SUMMARY: &'static str = "Writes each record at least once.";
    /// The WASI interfaces that the sink needs, each with a reason. See [`About::needs`].
    const NEEDS: &'static [(&'static str, &'static str)] = &[];
    /// The sink's configuration, from which the SDK derives a JSON Schema. See [`Plugin::Config`].
    type Config: DeserializeOwned + JsonSchema;

    /// Opens the sink. The host calls this once in each instance, including instances that never
    /// write. It must change nothing at the target.
    fn open(config: Self::Config, setup: &Setup) -> Result<Self, Error>;

    /// Writes a batch, and returns the records that the target can never accept. All other records
    /// must be durable when this returns, unless [`SimpleSink::flush`] makes them durable.
    fn write(&mut self, batch: Batch<'_>) -> Result<Vec<Rejection>, Error>;

    /// Makes all written records durable. The host completes a checkpoint only after this succeeds.
    fn flush(&mut self) -> Result<(), Error> {
        Ok(())
    }

    /// Returns the sink's profile. Override this to name the target, or to ask for keys, timestamps
    /// or headers.
    fn profile(&self) -> Profile {
        Profile {
            ends: true,
            ..Profile::new(Self::NAME.into())
        }
    }

    /// Returns the sink's further options. Override this to accept gaps in the record numbers, or
    /// to limit the size of a transaction.
    fn wishes(&self) -> Wishes {
        Wishes::default()
    }
}

impl<S: SimpleSink> Plugin for S {
    const ABOUT: About = About {
        name: S::NAME,
        summary: S::SUMMARY,
        documentation: S::SUMMARY,
        guarantee: Guarantee::AtLeastOnce,
        handle_formats: &["empty/1"],
        needs: S::NEEDS,
    };
    type Config = <S as SimpleSink>::Config;

    fn open(config: Self::Config, setup: &Setup) -> Result<(Self, Profile), Error> {
        let sink = <S as SimpleSink>::open(config, setup)?;
        let profile = sink.profile();
        Ok((sink, profile))
    }
}

impl<S: SimpleSink> Sink for S {
    /// The number of written records.
    type Open = u64;
    type Error = Error;

    fn wishes(&self) -> Wishes {
        SimpleSink::wishes(self)
    }

    fn begin(&mut self, _: &Transaction) -> Result<u64, Error> {
        Ok(0)
    }

    fn invoke(&mut self, records: u64, batch: Batch<'_>) -> Result<(u64, Vec<Rejection>), Error> {
        let rejections = self.write(batch)?;
        Ok((records + batch.taken(&rejections), rejections))
    }

    fn precommit(&mut self, records: u64) -> Result<Prepared, Error> {
        self.flush().map(|()| Prepared {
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
    use crate::{Instance, Role};

    /// Rejects the first record of each batch, and flushes with the given result.
    struct Target(Result<(), Error>);

    impl SimpleSink for Target {
        const NAME: &'static str = "target";
        type Config = ();

        fn open((): (), _: &Setup) -> Result<Self, Error> {
            Ok(Self(Ok(())))
        }
        fn write(&mut self, _: Batch<'_>) -> Result<Vec<Rejection>, Error> {
            Ok(vec![Rejection {
                index: 0,
                reason: "no".into(),
            }])
        }
        fn flush(&mut self) -> Result<(), Error> {
            self.0.clone()
        }
    }

    #[test]
    fn a_checkpoint_counts_the_written_records_and_needs_their_flush() {
        for (flushed, expected) in [
            (Ok(()), Ok(Some(4))),
            (Err(unavailable("down")), Err(unavailable("down"))),
        ] {
            let mut sink = Instance::new(Target(flushed), Role::Writer);
            assert_eq!(sink.begin("a"), Ok(()));
            for _ in 0..2 {
                assert_eq!(
                    sink.invoke(
                        "a",
                        Batch {
                            count: 3,
                            ..Batch::EMPTY
                        }
                    )
                    .map(|rejected| rejected.len()),
                    Ok(1)
                );
            }
            assert_eq!(
                sink.precommit("a").map(|prepared| prepared.records),
                expected
            );
        }
    }
}
