//! The file sink, natively: the plugin's own code over `std::fs`.

use std::hash::{BuildHasher, RandomState};

use file_sink::config::{Config, Raw};
use file_sink::error::Error;
use file_sink::folder::native::NativeFolder;
use file_sink::sink::{Instance, Sink};
use file_sink::{handle, transaction};
use weir_engine::{ErrorKind, Folder, Grants, NativeSink, RawError};
use weir_protocol::{Label, Transaction, Verdict};
use weir_records::{Batch, Description, Format, Framing, Guarantee, OpenRequest, Prepared, Profile, Rejection, Role};
use weir_sdk::{Batch as Piece, ErrorKind as Kind, Format as PieceFormat, Framing as PieceFraming, Role as SinkRole, Verdict as Settled};

pub(crate) fn make(grants: &Grants) -> Box<dyn NativeSink> {
    Box::new(File { folders: grants.folders.clone(), opened: None })
}

struct File {
    folders: Vec<Folder>,
    opened: Option<weir_sdk::Instance<Sink<NativeFolder>>>,
}

impl NativeSink for File {
    fn describe(&mut self) -> Description {
        Description {
            name: "file".to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            summary: "Writes records into files of a folder, each exactly once.".to_owned(),
            documentation: String::new(),
            config_schema: serde_json::from_str(&weir_sdk::config::schema::<Raw>()).unwrap_or_default(),
            guarantee: Guarantee::ExactlyOnce,
            handle_formats: handle::FORMATS.map(str::to_owned).to_vec(),
            needs: Vec::new(),
        }
    }

    fn open(&mut self, request: &OpenRequest, role: Role) -> Result<Profile, RawError> {
        let config = Config::parse(&request.config_json).map_err(raw)?;
        let target = config.directory.target();
        let inside = self.folders.iter().filter_map(|folder| Some((folder, config.directory.inside(&folder.guest)?)));
        let (granted, rest) =
            inside.min_by_key(|(_, rest)| rest.len()).ok_or_else(|| raw(Error::NotGranted { directory: config.directory.clone() }))?;
        let folder = NativeFolder(granted.host.join(rest));
        let (format, columns) = (format(request.input.format), &request.input.columns);
        if config.roll_interval_ms.is_some() {
            return Err(raw(Error::Config("roll_interval needs a timer, which a native sink does not have".to_owned())));
        }
        let (ends, timestamps) = (config.files.wants_ends(), config.files.wants_timestamps());
        let instance = Instance::new(request.pipeline.as_str(), request.sink.as_str(), u32::MAX, random);
        let sink = Sink::new(config, format, columns, sink_role(role), folder, instance).map_err(raw)?;
        self.opened = Some(weir_sdk::Instance::new(sink, sink_role(role)));
        Ok(Profile {
            target,
            ends,
            keys: false,
            timestamps,
            headers: false,
            max_batch_bytes: u32::try_from(transaction::BUFFER_BYTES).ok(),
            max_batch_records: None,
            prepared_lifetime: None,
            settle_ms: 0,
            also_known_as: vec![],
            long_records: true,
            null_columns: true,
            labels_kept: None,
        })
    }

    fn begin(&mut self, transaction: &Transaction) -> Result<(), RawError> {
        self.opened()?.begin(transaction.label.as_str()).map_err(raw)
    }

    fn invoke(&mut self, label: &Label, batch: &Batch, profile: &Profile) -> Result<Vec<Rejection>, RawError> {
        let framing = match batch.framing {
            Framing::Bare => PieceFraming::Bare,
            Framing::LineFeed => PieceFraming::LineFeed,
        };
        // The boundary leaves out what the profile did not ask for, and so does this.
        let ends = batch.ends.as_deref().filter(|_| profile.wants_ends(batch.framing)).unwrap_or_default();
        let absent = batch.absent.as_deref().unwrap_or_default();
        let timestamps = batch.timestamps.as_deref().filter(|_| profile.timestamps).unwrap_or_default();
        let piece = Piece { framing, count: batch.count, bytes: &batch.bytes, ends, absent, timestamps, ..Piece::EMPTY };
        let rejections = self.opened()?.invoke(label.as_str(), piece).map_err(raw)?;
        Ok(rejections.into_iter().map(|one| Rejection { index: one.index, reason: one.reason }).collect())
    }

    fn precommit(&mut self, label: &Label) -> Result<Prepared, RawError> {
        let prepared = self.opened()?.precommit(label.as_str()).map_err(raw)?;
        Ok(Prepared { handle: prepared.handle, records: prepared.records.map(u64::from) })
    }

    fn commit(&mut self, transaction: &Transaction, handle: &[u8]) -> Result<Verdict, RawError> {
        Ok(match self.opened()?.commit(transaction.label.as_str(), handle).map_err(raw)? {
            Settled::Committed => Verdict::Committed,
            Settled::AlreadyCommitted => Verdict::AlreadyCommitted,
            Settled::Lost => Verdict::Lost,
            Settled::Unknown => Verdict::Unknown,
        })
    }

    fn abort(&mut self, transaction: &Transaction) -> Result<(), RawError> {
        self.opened()?.abort(transaction.label.as_str()).map_err(raw)
    }
}

impl File {
    fn opened(&mut self) -> Result<&mut weir_sdk::Instance<Sink<NativeFolder>>, RawError> {
        self.opened.as_mut().ok_or_else(|| raw(Error::Contract("the instance was not opened".to_owned())))
    }
}

/// Each new hasher has other random keys.
fn random() -> [u8; 16] {
    std::array::from_fn(|index| RandomState::new().hash_one(index) as u8)
}

fn raw(error: Error) -> RawError {
    let kind = match error.kind() {
        Kind::Unavailable => ErrorKind::Unavailable,
        Kind::Refused => ErrorKind::Refused,
        Kind::BadData => ErrorKind::BadData,
        Kind::Conflict => ErrorKind::Conflict,
        Kind::Broken => ErrorKind::Broken,
    };
    RawError { kind, message: error.to_string(), code: error.code().to_owned(), retry_after_ms: 0 }
}

fn format(format: Format) -> PieceFormat {
    match format {
        Format::Opaque => PieceFormat::Opaque,
        Format::Lines => PieceFormat::Lines,
        Format::Json => PieceFormat::Json,
        Format::Csv => PieceFormat::Csv,
    }
}

fn sink_role(role: Role) -> SinkRole {
    match role {
        Role::Writer => SinkRole::Writer,
        Role::Committer => SinkRole::Committer,
        Role::Probe => SinkRole::Probe,
    }
}
