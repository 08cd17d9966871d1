//! A deferred sink that breaks the one promise that its configuration names. Each part is a synced
//! file, named by its key. With no breach configured, the sink is correct.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, RandomState};
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use weir_sdk::deferred::{DeferredSink, Part};
use weir_sdk::error::Cause;
use weir_sdk::{Error, Profile, Role, Setup, Wishes, error, schema};

weir_sdk::export!(Faithless, deferred);

/// The most records in a part.
const MAX_RECORDS: u32 = 400;
/// A part with more records is large.
const SMALL_RECORDS: usize = 200;
/// What `cuts-keys` keeps, in characters.
const SHORT_KEY: usize = 32;
/// So many copies of each part make a leak that exceeds a collector's garbage.
const LEAKED_COPIES: usize = 16;
/// Lets another instance pass the same check.
const RACE: Duration = Duration::from_millis(300);

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Config {
    directory: PathBuf,
    breach: Option<Breach>,
    /// Answers `unknown` for a part that may have been sent.
    #[serde(default)]
    forgets_keys: bool,
    part_bytes: Option<u32>,
    /// Asks for schemas, and logs the columns of each part.
    #[serde(default)]
    logs_columns: bool,
}

/// The README says what happens.
#[derive(Clone, Copy, Deserialize, JsonSchema, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
enum Breach {
    TargetByRole,
    OpenCleans,
    ProbeWrites,
    ChangesBytes,
    ReadsEscapes,
    TakesOnlyAscii,
    RoundsNumbers,
    DropsLaterRuns,
    IgnoresFraming,
    TrapsOnNull,
    RefusesLargeParts,
    IgnoresKeys,
    RemembersInMemory,
    ChecksThenWrites,
    KeysByContent,
    CutsKeys,
    ShowsThenNotes,
    NotesThenShows,
    LargePartsInSteps,
    SwallowsErrors,
    BadDataOnErrors,
    SaysStoredNothing,
    SkipsWhatMayBeSent,
    SaysDataLost,
    KeepsParts,
    NeverReturns,
}

struct Faithless {
    config: Config,
    role: Role,
    known_keys: BTreeSet<String>,
    kept: Vec<Vec<u8>>,
}

impl DeferredSink for Faithless {
    const NAME: &str = "faithless-deferred";
    const NEEDS: &[(&str, &str)] = &[("wasi:filesystem/preopens", "The parts are files.")];
    type Config = Config;

    fn open(config: Config, setup: &Setup) -> Result<Self, Error> {
        match config.breach {
            Some(Breach::OpenCleans) => fs::read_dir(&config.directory)?
                .try_for_each(|entry| fs::remove_file(entry?.path()))?,
            Some(Breach::ProbeWrites) if setup.role == Role::Probe => {
                fs::write(config.directory.join(unique()), "")?
            }
            _ => {}
        }
        if config.logs_columns {
            schema::ask(false);
        }
        Ok(Self {
            config,
            role: setup.role,
            known_keys: BTreeSet::new(),
            kept: Vec::new(),
        })
    }

    fn target(&self) -> String {
        if self.is(Breach::TargetByRole) {
            format!("{:?}", self.role)
        } else {
            format!("folder {}", self.config.directory.display())
        }
    }

    fn profile(&self, default: Profile) -> Profile {
        Profile {
            max_batch_records: if self.config.part_bytes.is_some() {
                0
            } else {
                MAX_RECORDS
            },
            ..default
        }
    }

    fn wishes(&self) -> Wishes {
        Wishes::default().max_part_bytes(self.config.part_bytes.unwrap_or_default())
    }

    fn send(&mut self, key: &str, part: Part<'_>) -> Result<(), Error> {
        if let Some(age) = part.sent_before.filter(|_| self.config.forgets_keys) {
            return Err(error::refused(format!("it may be {} s old", age.as_secs()))
                .with_cause(Cause::Unknown));
        }
        if self.config.logs_columns {
            for column in schema::expected().columns() {
                let kind = column.kind.as_ref().map(ToString::to_string);
                weir_sdk::warn!("column {}: {}", column.name, kind.unwrap_or_default());
            }
        }
        let (text, is_large) = (self.text(part)?, part.count() > SMALL_RECORDS);
        match self.config.breach {
            Some(Breach::RefusesLargeParts) if is_large => {
                return Err(error::refused("the part is too large"));
            }
            Some(Breach::SkipsWhatMayBeSent) if part.sent_before.is_some() => return Ok(()),
            Some(Breach::KeepsParts) => self.kept.push(text.repeat(LEAKED_COPIES)),
            Some(Breach::NeverReturns) => sleep(Duration::from_secs(86_400)),
            _ => {}
        }
        match self.store(key, &text, is_large) {
            Err(_) if self.is(Breach::SwallowsErrors) => Ok(()),
            Err(found) if self.is(Breach::BadDataOnErrors) => Err(error::bad_data(found)),
            Err(found) if self.is(Breach::SaysStoredNothing) => {
                Err(error::unavailable(found).with_cause(Cause::StoredNothing))
            }
            Err(found) if self.is(Breach::SaysDataLost) => {
                Err(error::unavailable(found).with_cause(Cause::DataLost))
            }
            stored => stored.map_err(error::unavailable),
        }
    }
}

impl Faithless {
    fn is(&self, breach: Breach) -> bool {
        self.config.breach == Some(breach)
    }

    fn text(&self, part: Part<'_>) -> Result<Vec<u8>, Error> {
        if self.is(Breach::IgnoresFraming) {
            return Ok(part
                .batches()
                .flat_map(|batch| batch.bytes.to_vec())
                .collect());
        }
        let first_run = part
            .batches()
            .next()
            .map_or(0, |batch| batch.count as usize);
        let mut text = Vec::new();
        for value in part.values()?.take(if self.is(Breach::DropsLaterRuns) {
            first_run
        } else {
            usize::MAX
        }) {
            assert!(
                value.is_some() || !self.is(Breach::TrapsOnNull),
                "a null value"
            );
            text.extend_from_slice(
                value.ok_or_else(|| error::bad_data("a null value is no line"))?,
            );
            text.push(b'\n');
        }
        let rounded = |word: &str| {
            word.parse::<f64>()
                .map_or_else(|_| word.to_owned(), |number| number.to_string())
        };
        Ok(match self.config.breach {
            Some(Breach::ChangesBytes) => text.to_ascii_uppercase(),
            Some(Breach::ReadsEscapes) => {
                String::from_utf8_lossy(&text).replace("\\t", "\t").into()
            }
            Some(Breach::TakesOnlyAscii) => text.into_iter().filter(u8::is_ascii).collect(),
            Some(Breach::RoundsNumbers) => String::from_utf8_lossy(&text)
                .split(' ')
                .map(rounded)
                .collect::<Vec<_>>()
                .join(" ")
                .into(),
            _ => text,
        })
    }

    fn store(&mut self, key: &str, text: &[u8], is_large: bool) -> io::Result<()> {
        match self.config.breach {
            Some(Breach::IgnoresKeys) => self.show(&unique(), text),
            Some(Breach::RemembersInMemory) => {
                let is_new = self.known_keys.insert(key.to_owned());
                if is_new {
                    self.show(&unique(), text)
                } else {
                    Ok(())
                }
            }
            Some(Breach::KeysByContent) => self.show(
                &BuildHasherDefault::<DefaultHasher>::default()
                    .hash_one(text)
                    .to_string(),
                text,
            ),
            Some(Breach::CutsKeys) => self.show(&format!("{key:.SHORT_KEY$}"), text),
            Some(Breach::ChecksThenWrites | Breach::ShowsThenNotes | Breach::NotesThenShows) => {
                self.store_in_steps(key, text)
            }
            Some(Breach::LargePartsInSteps) if is_large => self.store_in_steps(key, text),
            _ => self.show(key, text),
        }
    }

    /// Keeps the key in a note, apart from the records.
    fn store_in_steps(&self, key: &str, text: &[u8]) -> io::Result<()> {
        let note = self.config.directory.join(format!(".{key}.sent"));
        if note.exists() {
            return Ok(());
        }
        if self.is(Breach::ChecksThenWrites) {
            sleep(RACE);
        }
        if self.is(Breach::NotesThenShows) {
            File::create(&note)?;
        }
        self.show(&unique(), text)?;
        File::create(note).map(drop)
    }

    fn show(&self, name: &str, text: &[u8]) -> io::Result<()> {
        let directory = &self.config.directory;
        let hidden = directory.join(format!(".{}.new", unique()));
        let mut file = File::create(&hidden)?;
        file.write_all(text)?;
        file.sync_all()?;
        fs::rename(hidden, directory.join(format!("{name}.data")))?;
        File::open(directory)?.sync_all()
    }
}

fn unique() -> String {
    format!("{:016x}", RandomState::new().hash_one(()))
}
