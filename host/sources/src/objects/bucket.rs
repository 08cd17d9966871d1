//! An S3 bucket as an [`ObjectStore`]. Weir only lists and reads its objects.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use bytes::Bytes;
use weir_http::S3Transport;
use weir_records::source::SourceError;
use weir_s3::{Call, Client, ErrorKind, Listed, Piece};

use super::commits::JobCommits;
use super::config::S3SourceConfig;
use super::tables;
use crate::codes;
use crate::common::errors::stop;
use crate::common::selection::FileSelection;
use crate::store::{self, ObjectEntry, ObjectStore};

pub(super) struct BucketStore {
    client: Client,
    transport: S3Transport,
    /// The URL that all object names begin with: `s3://BUCKET/`.
    root: String,
    pattern: String,
    /// The patterns that select objects. They match a key with a `/` in front, as if it were an
    /// absolute path.
    selection: FileSelection,
    /// The tables whose folders contain the pattern's prefix. A listing of the prefix does not show
    /// their logs.
    outer_tables: OnceLock<TableFormats>,
    commits: JobCommits,
}

/// The table format, such as Delta, for the folder of each table.
type TableFormats = BTreeMap<String, &'static str>;

impl BucketStore {
    /// Creates the store. The URL of `bucket` must have no path, because `pattern` starts at the
    /// bucket's root.
    pub(super) fn new(
        bucket: weir_s3::Bucket,
        transport: S3Transport,
        pattern: &str,
        selection: FileSelection,
    ) -> Self {
        let root = format!("{bucket}/");
        let pattern = pattern.to_owned();
        Self {
            client: Client::new(bucket),
            transport,
            root,
            pattern,
            selection,
            outer_tables: OnceLock::new(),
            commits: JobCommits::default(),
        }
    }

    /// The pattern up to its first wildcard.
    fn prefix(&self) -> &str {
        self.pattern
            .split(['*', '?', '['])
            .next()
            .unwrap_or_default()
    }

    fn entry(&self, Listed { name, etag, size }: Listed) -> ObjectEntry {
        ObjectEntry {
            name: format!("{}{name}", self.root),
            tag: etag,
            size,
        }
    }

    /// Looks for the logs of table formats in each folder above the pattern. A refused listing is
    /// ignored, because the credentials may lack the privilege to list those folders.
    fn find_outer_tables(&self) -> Result<TableFormats, SourceError> {
        let prefix = self.prefix();
        let mut found = TableFormats::new();
        let folders = prefix
            .match_indices('/')
            .filter_map(|(at, _)| prefix.get(..=at));
        for (folder, (_, log, _)) in [""]
            .into_iter()
            .chain(folders)
            .flat_map(|folder| tables::LOGS.map(|log| (folder, log)))
        {
            let log = format!("{folder}{log}/");
            let listed = self.client.each_page(&log, |token| {
                let page = self
                    .client
                    .run(&self.transport, Call::list_details(&log, token))?;
                for object in &page.objects {
                    note_table(&object.name, &mut found);
                }
                Ok(page.next.filter(|_| !found.contains_key(folder)))
            });
            match listed {
                Ok(()) => {}
                Err(error) if error.kind == ErrorKind::Refused => {}
                Err(error) => return Err(failed(error)),
            }
        }
        Ok(found)
    }
}

impl ObjectStore for BucketStore {
    fn identity(&self) -> String {
        format!("s3 {}", self.pattern())
    }

    fn pattern(&self) -> String {
        format!("{}{}", self.root, self.pattern)
    }

    fn no_match_advice(&self) -> String {
        if self.prefix() == self.pattern {
            format!(
                "If that is a folder, end `url` with a slash: `{}/`",
                self.pattern()
            )
        } else {
            "Check `url`, or set `follow: true` to wait for objects.".to_owned()
        }
    }

    fn list(&self) -> Result<Vec<ObjectEntry>, SourceError> {
        let mut entries = Vec::new();
        let mut tables = TableFormats::new();
        let mut unclear = Ok(());
        let listed = self.client.each_page(self.prefix(), |token| {
            let page = self
                .client
                .run(&self.transport, Call::list_details(self.prefix(), token))?;
            for object in page.objects {
                note_table(&object.name, &mut tables);
                match as_path(&object.name).map(|path| self.selection.takes_listed(&path)) {
                    Some(Ok(true)) => entries.push(self.entry(object)),
                    Some(Err(error)) if unclear.is_ok() => unclear = Err(error),
                    _ => {}
                }
            }
            Ok(page.next)
        });
        listed.map_err(failed)?;
        unclear?;
        let outer = match self.outer_tables.get() {
            Some(known) => known,
            None => self
                .find_outer_tables()
                .map(|found| self.outer_tables.get_or_init(|| found))?,
        };
        entries.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        entries.dedup_by(|one, other| one.name == other.name);
        for (table, format) in tables.iter().chain(outer) {
            let table = format!("{}{table}", self.root);
            let first = entries.get(entries.partition_point(|entry| entry.name < table));
            if let Some(entry) = first.filter(|entry| entry.name.starts_with(&table)) {
                return Err(tables::refusal(&entry.name, &table, format));
            }
        }
        let left_out = self
            .commits
            .uncommitted(self, entries.iter().map(|entry| &*entry.name))?;
        entries.retain(|entry| !left_out.contains(&entry.name));
        Ok(entries)
    }

    fn selects(&self, name: &str) -> bool {
        name.strip_prefix(&self.root)
            .and_then(as_path)
            .is_some_and(|path| self.selection.takes(&path))
    }

    fn find(&self, name: &str) -> Result<Option<ObjectEntry>, SourceError> {
        let Some(key) = name.strip_prefix(&self.root) else {
            return Ok(None);
        };
        let first_page = self
            .client
            .run(&self.transport, Call::list_details(key, None));
        Ok(first_page
            .map_err(failed)?
            .objects
            .into_iter()
            .find(|object| object.name == key)
            .map(|object| self.entry(object)))
    }

    fn read(
        &self,
        ObjectEntry { name, tag, .. }: &ObjectEntry,
        range: Range<u64>,
    ) -> Result<Bytes, SourceError> {
        let key = name
            .strip_prefix(&self.root)
            .ok_or_else(|| store::gone(name))?;
        let length = range.end - range.start;
        let get = || {
            self.client
                .run(&self.transport, Call::get_range(key, tag, range.clone()))
                .map_err(failed)
        };
        let is_short = |piece: &Piece| matches!(piece, Piece::Found(object) if (object.body.len() as u64) < length);
        // A proxy can present a truncated download as complete, so retry a short response once.
        match get().and_then(|piece| if is_short(&piece) { get() } else { Ok(piece) })? {
            Piece::Found(object) if object.etag.trim_matches('"') != tag => {
                // A retry helps only if the object was replaced.
                if self.find(name)?.is_none_or(|listed| listed.tag != *tag) {
                    return Err(store::changed(name));
                }
                Err(failed(weir_s3::Error::refused(format!(
                    "the store lists {name} with the ETag {tag}, but returns it with the ETag {}, \
                     so Weir cannot tell which contents it reads. Set `endpoint` to the store \
                     itself, rather than to a proxy or a CDN that changes responses",
                    object.etag
                ))))
            }
            Piece::Found(object) if object.body.len() as u64 == length => Ok(object.body.into()),
            Piece::Found(object) => {
                let got = object.body.len();
                let message = format!(
                    "the store returned {got} bytes of {name} for a range of {length}. If that \
                     persists, remove the object's `Content-Encoding`, and any proxy that changes \
                     responses"
                );
                Err(failed(if (got as u64) < length {
                    weir_s3::Error::unavailable(message)
                } else {
                    weir_s3::Error::refused(message)
                }))
            }
            Piece::Replaced => Err(store::changed(name)),
            Piece::Missing => Err(store::gone(name)),
            Piece::Archived => Err(stop(codes::ARCHIVED, format!("{name} is archived"))),
        }
    }
}

/// A key as the absolute path that the patterns match. A key that ends with a slash stands for a
/// folder, and is never read.
fn as_path(key: &str) -> Option<PathBuf> {
    (!key.ends_with('/')).then(|| format!("/{key}").into())
}

fn note_table(key: &str, tables: &mut TableFormats) {
    tables.extend(tables::of_log_file(key).map(|(table, format)| (table.to_owned(), format)));
}

fn failed(error: weir_s3::Error) -> SourceError {
    let retry = error.kind == ErrorKind::Unavailable;
    SourceError {
        code: if retry {
            codes::STORE_UNAVAILABLE
        } else {
            codes::STORE_REFUSED
        },
        message: error.message,
        retry,
        question: None,
    }
}

impl S3SourceConfig {
    /// Whether the source would read the object `name` in the bucket `other`.
    pub fn would_read(&self, other: &weir_s3::Bucket, name: &str) -> bool {
        let (Ok(own), Ok(key)) = (self.client.check(), other.key(name)) else {
            return false;
        };
        let server = own.server();
        let others = other.server();
        let is_same_server = server == others
            || (server.port == others.port && server.is_loopback() && others.is_loopback());
        own.name() == other.name()
            && is_same_server
            && self
                .files
                .would_read(Path::new("/"), &Path::new("/").join(key))
    }

    pub(crate) fn store(&self, folder: &Path) -> Result<impl ObjectStore + use<>, SourceError> {
        let refused = |message: String| SourceError::stop(codes::STORE_REFUSED, message);
        let bucket = self
            .client
            .check()
            .map_err(|bad| refused(bad.to_string()))?
            .in_folder(folder);
        let transport = self.transport(folder).map_err(refused)?;
        Ok(BucketStore::new(
            bucket,
            transport,
            &self.files.path.to_string(),
            FileSelection::new(&self.files, Path::new("/"))?,
        ))
    }

    pub(super) fn transport(&self, folder: &Path) -> Result<S3Transport, String> {
        S3Transport::new(
            self.ca_file
                .as_ref()
                .map(|file| folder.join(file))
                .as_deref(),
        )
        .map_err(|error| error.to_string())
    }
}
