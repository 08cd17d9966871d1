//! A sink that stores each record under its id, in a document store with a bulk API. It makes the
//! mistake that its configuration names, and is correct without one.

use mistaken_client::{Action, BulkClient, Config, Mistake};
use weir_sdk::keyed::{Keyed, KeyedSink};
use weir_sdk::{Batch, Error, Profile, Rejection, Setup};

struct Documents {
    client: BulkClient,
}

weir_sdk::export!(Keyed<Documents>);

impl KeyedSink for Documents {
    const NAME: &'static str = "mistaken-keyed";
    const NEEDS: &'static [(&'static str, &'static str)] = mistaken_client::NEEDS;
    type Config = Config;

    fn open(config: Config, _: &Setup) -> Result<Self, Error> {
        Ok(Self {
            client: BulkClient::new(config),
        })
    }

    fn target(&self) -> String {
        self.client.profile().target
    }

    fn profile(&self, _: Profile) -> Profile {
        self.client.profile()
    }

    fn put(&mut self, batch: Batch<'_>) -> Result<Vec<Rejection>, Error> {
        let (mut items, mut rejections) = mistaken_client::items_of(batch)?;
        for item in &mut items {
            item.id = batch.id(item.index).hash();
            if self.client.makes(Mistake::OmitsTheSplitFromIds) {
                item.id = batch.number(item.index).to_string();
            }
        }
        if self.client.makes(Mistake::MiscountsAfterSkippedRecords) {
            for (position, item) in (0..).zip(&mut items) {
                item.index = position;
            }
        }
        let action = if self.client.makes(Mistake::LetsTheStoreChooseIds) {
            Action::Append
        } else {
            Action::Put
        };
        rejections.extend(self.client.send(action, &items)?);
        rejections.sort_by_key(|rejection| rejection.index);
        Ok(rejections)
    }
}
