//! The pipeline that most tests run, as YAML: `orders`, into a table of Doris and into files, and
//! its dead letters into either.

use std::path::Path;

use crate::emulator::Emulator;

/// The pipeline's name, and that of its table in Doris.
pub const PIPELINE: &str = "orders";

/// A pipeline from orders to a table of Doris and to the folder `out` of its project.
#[derive(Clone, Copy, Debug)]
pub struct Orders<'a> {
    /// The source, as the contents of a YAML flow mapping. So are the following.
    pub source: &'a str,
    /// When epochs end.
    pub checkpoint: &'a str,
    /// What follows a failure.
    pub restart: &'a str,
    /// Where at Doris the table is.
    pub database: &'a str,
    /// The sink of dead letters, with its thresholds, if there is one.
    pub dead_letter: Option<&'a str>,
}

impl<'a> Orders<'a> {
    /// With the database `shop`, without dead letters, and with restarts that tests need not wait
    /// for.
    pub fn new(source: &'a str, checkpoint: &'a str) -> Self {
        Self {
            source,
            checkpoint,
            restart: "backoff: 100ms, max_backoff: 1s",
            database: "shop",
            dead_letter: None,
        }
    }

    /// What goes under `pipelines:`.
    pub fn yaml(&self, emulator: &Emulator) -> String {
        let keys = doris(emulator, self.database, PIPELINE).map(|key| format!("      {key}\n"));
        self.with(&format!("    doris:\n{}", keys.concat()))
    }

    /// The same into files alone.
    pub fn yaml_of_files(&self) -> String {
        self.with("")
    }

    fn with(&self, doris: &str) -> String {
        let Self {
            source,
            checkpoint,
            restart,
            dead_letter,
            ..
        } = self;
        let dead_letter =
            dead_letter.map_or_else(String::new, |sink| format!("  dead_letter: {{ {sink} }}\n"));
        format!(
            r#"{PIPELINE}:
  source: {{ {source} }}
  checkpoint: {{ {checkpoint} }}
  restart: {{ {restart} }}
  sinks:
{doris}    archive:
      plugin: file
      config: {{ directory: /out, prefix: orders }}
      grant: {{ folders: {{ /out: ./out }} }}
{dead_letter}"#
        )
    }
}

/// Changes what the pipeline of a config promises from the next start on.
pub fn deliver(config: &Path, delivery: &str) {
    set(config, "delivery", delivery);
}

/// Changes how many lanes it has from the next start on.
pub fn set_lanes(config: &Path, lanes: u32) {
    set(config, "lanes", &lanes.to_string());
}

/// Replaces a text that the config must contain.
pub fn edit(config: &Path, old: &str, new: &str) {
    let text = std::fs::read_to_string(config).unwrap();
    assert!(text.contains(old), "{old} is not in\n{text}");
    std::fs::write(config, text.replace(old, new)).unwrap();
}

/// Gives a key of the pipeline a value.
fn set(config: &Path, key: &str, value: &str) {
    let text = std::fs::read_to_string(config).unwrap();
    let others = text
        .lines()
        .filter(|line| !line.trim_start().starts_with(&format!("{key}:")));
    let with = others.flat_map(|line| {
        let line_before = line
            .trim_start()
            .starts_with("restart:")
            .then(|| format!("    {key}: {value}"));
        line_before.into_iter().chain([line.to_owned()])
    });
    std::fs::write(config, with.collect::<Vec<_>>().join("\n") + "\n").unwrap();
}

/// The keys of a sink into a table of Doris, a line each. What was sent there has settled after a
/// second.
pub fn doris(emulator: &Emulator, database: &str, table: &str) -> [String; 3] {
    [
        "plugin: doris".to_owned(),
        format!(
            "config: {{ fe: [\"{}\"], database: {database}, table: {table}, user: root, password: \
             \"\", settle: 1 }}",
            emulator.fe()
        ),
        format!("grant: {{ http: {} }}", emulator.grants()),
    ]
}

/// A sink of dead letters into a table of Doris, as the contents of a YAML flow mapping.
pub fn letters_into_doris(emulator: &Emulator, database: &str, table: &str) -> String {
    doris(emulator, database, table).join(", ")
}

/// The same into files, in the folder `dead` of the project.
pub fn letters_into_files() -> String {
    "plugin: file, config: { directory: /dead, prefix: rejected }, grant: { folders: { /dead: \
     ./dead } }"
        .to_owned()
}
