//! A keyed sink that asks for gaps. With the breach `counts-from-first`, it ignores them in its
//! ids.

use std::fs;
use std::path::PathBuf;

use weir_sdk::id::Id;
use weir_sdk::keyed::{Keyed, KeyedSink};
use weir_sdk::{Batch, Error, Rejection, Setup, Wishes};

weir_sdk::export!(Keyed<Folder>);

#[derive(serde::Deserialize, schemars::JsonSchema)]
struct Folder {
    directory: PathBuf,
    breach: Option<String>,
}

impl KeyedSink for Folder {
    const NAME: &str = "faithless-gaps";
    type Config = Self;

    fn open(config: Self, _: &Setup) -> Result<Self, Error> {
        Ok(config)
    }

    fn target(&self) -> String {
        format!("folder {}", self.directory.display())
    }

    fn wishes(&self) -> Wishes {
        Wishes::default().gaps()
    }

    fn put(&mut self, batch: Batch<'_>) -> Result<Vec<Rejection>, Error> {
        weir_sdk::info!("a batch of {}", batch.count);
        for (index, value) in batch.values()? {
            let id = if self.breach.is_some() {
                Id {
                    split: batch.split,
                    number: batch.first + u64::from(index),
                }
            } else {
                batch.id(index)
            };
            fs::write(
                self.directory
                    .join(format!("{}-{}.data", id.number, id.hash())),
                [value.unwrap_or_default(), b"\n"].concat(),
            )?;
        }
        Ok(Vec::new())
    }
}
