//! The source that lists a store, and hands the splits of its objects to the readers.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use weir_protocol::{Position, Positions, Slice, SplitId};
use weir_records::schema::Wanted;
use weir_records::source::{Source, SourceError, SplitOrder, SplitReader};
use weir_records::{Format, Input};

use super::catalog::{ObjectCatalog, first_row_in};
use super::config::S3SourceConfig;
use super::context::ReaderContext;
use super::fields;
use super::position::{ObjectPosition, ObjectSplit};
use crate::codes;
use crate::common::config::FileSourceConfig;
use crate::common::contradictions::contradiction_at;
use crate::common::selection::FileSelection;
use crate::kind::{Contradiction, SourceKind, SourceState};
use crate::store::{self, ObjectEntry, ObjectStore};
use crate::tasks::{blocking, interrupted, lock};
use crate::text::header::{self, FirstRow};
use crate::text::settings::{Findings, HeaderPolicy, ReadSettings};

/// How long a listing may be overdue before the number of unread bytes counts as unknown.
const LISTING_TIME: Duration = Duration::from_secs(60);

/// The source for the objects of a bucket, and for local files that are treated like objects.
pub(crate) struct ObjectSource {
    context: ReaderContext,
    catalog: Mutex<ObjectCatalog>,
    /// A listing that no discovery has used yet.
    listing: Mutex<Option<Vec<ObjectEntry>>>,
    /// When a discovery last used a listing.
    listed_at: Instant,
    /// The task that waits for the poll interval and then lists the objects. It outlives a
    /// cancelled call of `changed`, because a listing can take minutes.
    poll: tokio::sync::Mutex<Option<PollTask>>,
    /// The first CSV row of an earlier run, which is used if no object can be read for it.
    recalled: Option<FirstRow>,
}

type PollTask = JoinHandle<Result<Vec<ObjectEntry>, SourceError>>;

impl ObjectSource {
    pub(crate) fn new(
        config: FileSourceConfig,
        store: impl ObjectStore + 'static,
        findings: Findings,
    ) -> Self {
        let settings = Arc::new(ReadSettings {
            config: FileSourceConfig {
                follow: false,
                ..config.clone()
            },
            header: Arc::default(),
            headers: HeaderPolicy::Equal,
            findings,
        });
        let context = ReaderContext {
            store: Arc::new(store),
            settings,
            has_schemas: Arc::default(),
            warned: Arc::default(),
            is_replay: false,
        };
        Self {
            context,
            catalog: Mutex::new(ObjectCatalog::new(config)),
            listing: Mutex::default(),
            listed_at: Instant::now(),
            poll: Default::default(),
            recalled: None,
        }
    }

    fn catalog(&self) -> MutexGuard<'_, ObjectCatalog> {
        lock(&self.catalog)
    }

    async fn take_listing(&self) -> Result<Vec<ObjectEntry>, SourceError> {
        let store = self.context.store.clone();
        let ready = lock(&self.listing).take();
        match ready {
            Some(listing) => Ok(listing),
            None => blocking(move || store.list()).await,
        }
    }

    async fn first_header(&self) -> Result<Option<FirstRow>, SourceError> {
        let context = self.context.clone();
        let listing = self.take_listing().await?;
        let (listing, found) =
            blocking(move || context.first_header(&listing).map(|found| (listing, found))).await?;
        *lock(&self.listing) = Some(listing);
        Ok(found)
    }
}

#[async_trait]
impl Source for ObjectSource {
    fn identity(&self) -> String {
        self.context.store.identity()
    }

    fn bounded(&self) -> bool {
        !self.catalog().config.follow
    }

    fn splits_precede_records(&self) -> bool {
        false
    }

    fn order(&self) -> SplitOrder {
        if self.context.settings.config.ordered {
            SplitOrder::Total
        } else {
            SplitOrder::PerLane
        }
    }

    fn finishes_splits(&self) -> bool {
        true
    }

    fn finished(&self, positions: &Positions) -> BTreeSet<SplitId> {
        let is_done = |split, position| {
            ObjectPosition::decode(split, position).is_ok_and(|position| position.done)
        };
        positions
            .iter()
            .filter(|(split, position)| is_done(split, position))
            .map(|(split, _)| split.clone())
            .collect()
    }

    fn recall_finished(&mut self, positions: &Positions) -> Result<(), SourceError> {
        self.catalog().merge_decided(positions)
    }

    fn recall(&mut self, _decided: &Positions, scan_state: Option<&[u8]>) {
        self.catalog().recall(scan_state);
    }

    fn scan_state(&self) -> Option<Vec<u8>> {
        self.catalog()
            .scan_state(&header::to_remember(&self.context.settings))
    }

    fn recall_input(&mut self, scan_state: &[u8]) -> bool {
        self.recalled = first_row_in(scan_state)
            .and_then(|row| header::recalled(row, &self.context.settings.config));
        self.recalled.is_some()
    }

    fn forgettable(&self, decided: &Positions) -> BTreeSet<SplitId> {
        let catalog = self.catalog();
        decided
            .keys()
            .filter(|split| catalog.is_superseded(split))
            .cloned()
            .chain(self.finished(decided))
            .collect()
    }

    fn decided(&self, positions: &Positions) {
        // The next discovery reports a position that cannot be decoded.
        let _ = self.catalog().merge_decided(positions);
    }

    fn skipped_lines(&self) -> u64 {
        self.context.settings.findings.skipped_lines()
    }

    fn unread_bytes(&self) -> Option<u64> {
        // A pipeline that waits for a sink lists no objects, so it does not know of new ones.
        let poll = self.context.settings.config.poll();
        let is_outdated = self.listed_at.elapsed() > poll.saturating_add(LISTING_TIME);
        (self.bounded() || !is_outdated).then(|| self.catalog().unread_bytes())
    }

    fn describe_records(&self, wanted: Wanted) {
        self.context.has_schemas.store(
            wanted != Wanted::Nothing,
            std::sync::atomic::Ordering::Relaxed,
        );
    }

    /// Accepts files whose headers differ from the first one. This does not apply if `columns` is
    /// set, because that key names the fields by their order.
    fn allow_other_headers(&mut self) {
        if self.context.settings.config.columns.is_empty() {
            Arc::make_mut(&mut self.context.settings).headers = HeaderPolicy::Any;
        }
    }

    async fn prepare(&mut self) -> Result<Input, SourceError> {
        loop {
            match self.try_prepare().await? {
                Some(input) => return Ok(input),
                None => self.changed().await?,
            }
        }
    }

    async fn try_prepare(&mut self) -> Result<Option<Input>, SourceError> {
        let format = self.context.settings.config.format.into();
        if !self.context.settings.config.is_csv() {
            return Ok(Some(Input {
                format,
                columns: Vec::new(),
            }));
        }
        let found = match self.first_header().await {
            // If such an object was not delivered, its reader reports the error.
            Err(error)
                if self.recalled.is_some()
                    && [codes::ARCHIVED, codes::OBJECT_GONE].contains(&error.code) =>
            {
                None
            }
            found => found?,
        };
        let (first_row, columns) = match found.or_else(|| self.recalled.take()) {
            Some(found) => found,
            None if self.bounded() => {
                let store = &self.context.store;
                header::without_rows(
                    &self.context.settings.config,
                    &store.pattern(),
                    &store.no_match_advice(),
                )?
            }
            None => return Ok(None),
        };
        Arc::make_mut(&mut self.context.settings).header = first_row.into();
        Ok(Some(Input {
            format,
            columns: fields::columns(&self.context.settings.config, &columns),
        }))
    }

    async fn discover(&mut self, known: &Positions) -> Result<Vec<SplitId>, SourceError> {
        // Without a new listing there is nothing to compare. A stalled pipeline calls this
        // repeatedly, and must neither wait for a listing nor pay for one.
        if self.catalog().has_compared() && lock(&self.listing).is_none() {
            return Ok(Vec::new());
        }
        let listing = self.take_listing().await?;
        self.listed_at = Instant::now();
        let context = &self.context;
        let catalog = self
            .catalog
            .get_mut()
            .unwrap_or_else(PoisonError::into_inner);
        catalog.merge_decided(known)?;
        if listing.is_empty() && catalog.is_new() {
            let what = format!("no file matches {}", context.store.pattern());
            if !catalog.config.follow {
                let advice = context.store.no_match_advice();
                return Err(SourceError::stop(
                    codes::NO_FILES,
                    format!("{what}. {advice}"),
                ));
            }
            context.warn_once(format!("{what} yet; waiting for files"));
        }
        catalog.compare(listing, known, context).await
    }

    fn beginnings(&self) -> Positions {
        self.catalog().renewed(|_, position| position.done)
    }

    fn is_correctable(&self) -> bool {
        true
    }

    fn corrections(&self, decided: &Positions) -> Positions {
        self.catalog()
            .renewed(|split, _| decided.contains_key(split))
    }

    async fn open(
        &self,
        split: &SplitId,
        from: Option<&Position>,
    ) -> Result<Box<dyn SplitReader>, SourceError> {
        let from = from
            .map(|position| ObjectPosition::decode(split, position))
            .transpose()?;
        let position = self.catalog().start(split, from)?;
        let may_vanish = self.context.settings.config.may_vanish(&position.object);
        match self.context.open(ObjectSplit::of(split)?, position).await {
            Ok(reader) => Ok(Box::new(reader)),
            // The listing of the next generation skips the object.
            Err(error) if may_vanish && error.code == codes::OBJECT_GONE => Err(SourceError {
                retry: true,
                ..error
            }),
            Err(error) => Err(error),
        }
    }

    /// Reads a slice again from the object's current content, which may have been uploaded again.
    /// The caller compares the slice's hash to find out whether the records are the same.
    async fn replay(&self, slice: &Slice) -> Result<Box<dyn SplitReader>, SourceError> {
        let store = self.context.store.clone();
        let name = ObjectPosition::decode(&slice.split, &slice.to)?.object;
        let entry = blocking(move || store.find(&name)?.ok_or_else(|| store::gone(&name))).await?;
        let from = slice
            .from
            .as_ref()
            .map(|position| ObjectPosition::decode(&slice.split, position))
            .transpose()?;
        let object_split = ObjectSplit::of(&slice.split)?;
        let position = from.unwrap_or_default().within(&entry);
        Ok(Box::new(
            self.context
                .replaying()
                .open(object_split, position)
                .await?,
        ))
    }

    async fn changed(&self) -> Result<(), SourceError> {
        let mut poll = self.poll.lock().await;
        let store = self.context.store.clone();
        let pause = self.context.settings.config.poll();
        let listing = poll.get_or_insert_with(|| {
            tokio::spawn(async move {
                tokio::time::sleep(pause).await;
                blocking(move || store.list()).await
            })
        });
        let listing = listing.await;
        *poll = None;
        *lock(&self.listing) = Some(listing.map_err(|error| interrupted(&error))??);
        Ok(())
    }

    fn describe(&self, split: &SplitId, position: Option<&Position>) -> String {
        let position = position.and_then(|position| ObjectPosition::decode(split, position).ok());
        let name = position
            .map(|position| position.object)
            .or_else(|| self.catalog().name_of(split));
        name.unwrap_or_else(|| split.to_string())
    }
}

impl Drop for ObjectSource {
    fn drop(&mut self) {
        if let Some(poll) = self.poll.get_mut() {
            poll.abort();
        }
    }
}

impl SourceKind for S3SourceConfig {
    fn open(
        &self,
        folder: &Path,
        _lanes: u32,
        state: &SourceState,
    ) -> Result<Box<dyn Source>, SourceError> {
        Ok(Box::new(ObjectSource::new(
            self.files.clone(),
            self.store(folder)?,
            state.get(),
        )))
    }

    fn separator(&self, state: &SourceState) -> Option<char> {
        self.files.separator(state)
    }

    fn format(&self) -> Format {
        self.files.format()
    }

    fn contradiction(&self, folder: &Path) -> Option<Contradiction> {
        if let Err(bad) = self.client.check() {
            return contradiction_at(bad.key, bad.problem, bad.remedy);
        }
        if let Some(Err(why)) = self.ca_file.is_some().then(|| self.transport(folder)) {
            return contradiction_at(
                "ca_file",
                why,
                "specify a PEM file with the certificate authorities to trust",
            );
        }
        match FileSelection::new(&self.files, Path::new("/")) {
            Err(error) => contradiction_at(
                "url",
                "`url` or `exclude` has an invalid pattern".to_owned(),
                error.code.remedy,
            ),
            Ok(_) => self.files.wrong_key(),
        }
    }

    fn too_much(&self) -> Option<String> {
        self.files.too_much()
    }

    fn missing_order(&self, lanes: u32) -> Option<String> {
        (!self.files.ordered && lanes > 1).then(|| {
            "several lanes read objects in no fixed order; add `ordered: true` to the source"
                .to_owned()
        })
    }

    fn warnings(&self) -> Vec<String> {
        self.client
            .check()
            .iter()
            .flat_map(weir_s3::Bucket::warnings)
            .chain(self.files.warnings())
            .collect()
    }

    fn rewrites_values(&self) -> bool {
        self.files.rewrites_values()
    }

    fn decode_again(&self, value: &[u8], columns: &[String], is_decoded: bool) -> Option<Vec<u8>> {
        self.files.decode_again(value, columns, is_decoded)
    }

    fn follows(&self) -> bool {
        self.files.follow
    }

    fn has_schemas(&self) -> bool {
        self.files.has_schemas()
    }
}
