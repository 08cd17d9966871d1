//! A sink that appends each record at least once to a document store with a bulk API. It makes the
//! mistake that its configuration names, and is correct without one.

use mistaken_client::{Action, BulkClient, Config, Item, MAX_ITEMS, Mistake};
use weir_sdk::{Batch, Error, Profile, Rejection, Setup, SimpleSink};

struct Appender {
    client: BulkClient,
    buffer: Vec<Item>,
}

weir_sdk::export!(Appender);

impl SimpleSink for Appender {
    const NAME: &'static str = "mistaken-simple";
    const NEEDS: &'static [(&'static str, &'static str)] = mistaken_client::NEEDS;
    type Config = Config;

    fn open(config: Config, _: &Setup) -> Result<Self, Error> {
        Ok(Self {
            client: BulkClient::new(config),
            buffer: Vec::new(),
        })
    }

    fn profile(&self) -> Profile {
        self.client.profile()
    }

    fn write(&mut self, batch: Batch<'_>) -> Result<Vec<Rejection>, Error> {
        let (mut items, mut rejections) = mistaken_client::items_of(batch)?;
        if self.client.makes(Mistake::ReplacesNonAsciiCharacters) {
            for item in &mut items {
                item.document = item
                    .document
                    .replace(|letter: char| !letter.is_ascii(), "?");
            }
        }
        if self.client.makes(Mistake::DoesNotFlushAtCheckpoints) {
            let in_full_requests = items.len() - items.len() % MAX_ITEMS;
            self.buffer.extend(items.drain(in_full_requests..));
            if self.buffer.len() >= MAX_ITEMS {
                self.client
                    .send(Action::Append, &std::mem::take(&mut self.buffer))?;
            }
        }
        if self.client.makes(Mistake::RetriesAnEmptyBuffer) {
            // After a failure of this first attempt, the call below is the retry.
            let first_attempt = self
                .client
                .send(Action::Append, &std::mem::take(&mut items));
            rejections.extend(first_attempt.unwrap_or_default());
        }
        rejections.extend(self.client.send(Action::Append, &items)?);
        rejections.sort_by_key(|rejection| rejection.index);
        Ok(rejections)
    }
}
