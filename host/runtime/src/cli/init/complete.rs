//! `weir init --from SOURCE --to URL` writes a pipeline that runs without an edit.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};

use serde_json::{Map, Value, json};
use weir_config::hints::Hint as _;
use weir_config::insert::{NotAdded, add_pipeline};
use weir_config::reach::Reach;
use weir_records::source::SourceError;
use weir_service::units::counted;
use weir_steps::guess::{Column, Reading};
use weir_steps::names::plain;
use weir_steps::{Mark, Order};

use super::files::FileSource;
use super::inference::Inference;
use super::password::PasswordSource;
use super::preview::Preview;
use super::questions::{Answers, Undecided};
use super::source::{SourceArg, path_for_config, topic_url};
use super::target::{PASSWORD, TargetUrl, UrlHint, unknown_scheme, unusable};
use super::yaml::{YamlEntry, YamlValue};
use super::{argument, database, load_sink, not_written, upsert};
use crate::cli::Failure;
use crate::cli::args::InitArgs;
use crate::cli::compare::source::url_file;
use crate::cli::output::Output;
use crate::error::{Exit, code};

/// The longest column name that PostgreSQL keeps.
pub(super) const MAX_COLUMN_BYTES: usize = 63;

pub(super) async fn init(
    args: &InitArgs,
    source: &SourceArg,
    url: &str,
    output: Output,
) -> Result<Exit, Failure> {
    let file = args.config.path();
    let names = args.name.clone().unwrap_or_else(|| source.names());
    let name = names.pipeline.clone();
    let old = read_if_there(file)?;
    let mut answers = args.answers.clone();
    let target = TargetUrl::parse(url);
    let plugin = match load_sink(file, target.sink(), &args.engine).await {
        Err(Failure::Coded {
            code: code::CONFIG_PLUGIN_MISSING,
            ..
        }) => Err(unknown_scheme()),
        other => other,
    }?;
    // A URL works only for a built-in sink, because no other sink gets its grants from its config.
    let hint = match UrlHint::of(&plugin) {
        Some(hint) if plugin.inspection().built_in => hint,
        _ => return Err(unknown_scheme()),
    };
    let schema = &plugin.description().config_schema;
    let mut config = target.config(&hint, schema, &names, |path| path_for_config(file, path))?;
    if !args.key.is_empty() && hint.upsert.is_none() {
        return Err(unusable(
            "`--key` works only for PostgreSQL, MySQL and Doris; remove it, and see whether the \
             sink's page has an option `key`",
        ));
    }
    if let Some(old) = &old
        && let Some(changed) = upsert::add_key(old, &name, args, source, target.sink(), &hint)
    {
        write(file, &changed.text, true).map_err(|error| not_written(file, &error))?;
        changed.report(file, &name, output);
        return Ok(Exit::Done);
    }
    // Refuse a name that is already taken now, before the slow read of the source.
    with_pipeline(file, old.as_deref(), &YamlEntry::new(&name, 0))?;
    let grant = grant(&target, &hint, &mut config)?;
    let named = Reach::of(&plugin)
        .unwrap_or_default()
        .named(&config.clone().into());
    let mut folders = Vec::from_iter(named.folder.map(|(_, written)| written));

    // The inference may choose an order of dates or a decimal mark only if the sink has keys for
    // both.
    let is_strict = ["date_order", "decimal_mark"]
        .iter()
        .any(|key| schema.pointer(&format!("/properties/{key}")).is_none());
    let reading = reading_of(&answers, is_strict);
    if is_strict && (reading.is_order_given || reading.is_mark_given) {
        return Err(unusable(
            "this sink reads only ISO dates and plain numbers; remove `--date-order` and \
             `--decimal-mark`",
        ));
    }
    if args.source.is_some() && source.topic_pattern().is_none() {
        return Err(unusable(
            "`--source` works only for the copy of a database; remove it",
        ));
    }
    let mut each = None;
    let mut source_url = None;
    let mut inference = match source.topic_pattern() {
        Some(url) => {
            let keys = database::sink_keys(&hint, schema).filter(|_| args.key.is_empty());
            config.extend(keys.ok_or_else(|| {
                unusable(
                    "to copy a database, choose PostgreSQL, MySQL or Doris, and pass no `--key`",
                )
            })?);
            let [pattern, source] = database::source(&url, folder_of(file))
                .await
                .map_err(not_read)?;
            each = Some(pattern);
            source_url = database::source_url(args.source.as_deref())?;
            Inference::with_schemas(source, reading)
        }
        None => loop {
            match infer(
                args,
                &answers,
                source,
                &hint,
                reading_of(&answers, is_strict),
            )
            .await
            {
                Ok(inference) => break inference,
                Err(Undecided::Questions(questions)) => answers.ask(&questions)?,
                Err(Undecided::Error(error)) => return Err(not_read(error)),
            }
        },
    };
    config.extend(keys_for_records(args, &hint, &inference)?);
    let preview = std::mem::take(&mut inference.preview);
    let password = target
        .password
        .as_deref()
        .map(|password| PasswordSource::of(password, &name));
    let mut keys = sink_keys(config, password.as_ref(), &hint, &inference, &preview);
    for table in keys
        .iter_mut()
        .filter(|it| each.is_some() && it.key == "table")
    {
        table.value = YamlValue::Variable("each".to_owned());
    }
    let mut sink = vec![
        YamlEntry::new("plugin", target.sink()),
        YamlEntry::block("config", keys),
    ];
    sink.extend(grant);
    let dead_letter = answers.dead_letters.then(|| {
        let folder = format!("./rejected/{name}");
        let keys = vec![
            YamlEntry::new("plugin", "file"),
            YamlEntry::new("config", json!({ "directory": folder, "prefix": name })),
        ];
        folders.push(folder);
        YamlEntry {
            note: inference.bad_records.take(),
            ..YamlEntry::block("dead_letter", keys)
        }
    });
    let pipeline = pipeline_entry((&name, each), inference, sink, dead_letter);
    let text = with_pipeline(file, old.as_deref(), &pipeline)?;

    for folder in folders.iter().map(|folder| file.with_file_name(folder)) {
        fs::create_dir_all(&folder).map_err(|error| not_written(&folder, &error))?;
    }
    let password_file = password
        .map(|password| password.store(file))
        .transpose()?
        .flatten();
    if let Some(text) = &source_url {
        let name = url_file(&name);
        PasswordSource::File { name, text }.store(file)?;
    }
    write(file, &text, old.is_some()).map_err(|error| not_written(file, &error))?;
    report(file, &pipeline, &preview, password_file, output);
    if source_url.is_some() {
        output.tell(&format!(
            "`weir compare {name}` then proves that each copy is equal. The source's URL is in {}, \
             which only you can read. Keep that file out of version control.",
            url_file(&name)
        ));
    }
    Ok(Exit::Done)
}

/// How values are read, as far as the user has said.
fn reading_of(answers: &Answers, is_strict: bool) -> Reading {
    let date_order = match answers.date_order.as_deref() {
        Some("dmy") => Some(Order::DayFirst),
        Some("mdy") => Some(Order::MonthFirst),
        _ => None,
    };
    let decimal_mark = match answers.decimal_mark.as_deref() {
        Some("comma") => Some(Mark::Comma),
        Some("point") => Some(Mark::Point),
        _ => None,
    };
    Reading {
        date_order,
        decimal_mark,
        is_order_given: date_order.is_some(),
        is_mark_given: decimal_mark.is_some(),
        is_strict,
        keeps_local_times: true,
        separator: None,
    }
}

/// Assembles the pipeline from the source, its types and the keys of the sink.
fn pipeline_entry(
    (name, each): (&str, Option<YamlEntry>),
    inference: Inference,
    sink: Vec<YamlEntry>,
    dead_letter: Option<YamlEntry>,
) -> YamlEntry {
    let Inference {
        source,
        columns,
        basis,
        lanes,
        ..
    } = inference;
    let mut lines = Vec::from_iter(each.into_iter().chain([source]).chain(lanes));
    if !columns.is_empty() {
        let types = columns.iter().map(|Column { name, kind, note }| YamlEntry {
            note: note.clone(),
            ..YamlEntry::new(name, kind.as_str())
        });
        lines.push(
            YamlEntry::block("types", types.collect()).with_note(format!(
                "{}, {basis}",
                counted(columns.len() as u64, "column")
            )),
        );
    }
    lines.push(YamlEntry::block(
        "sinks",
        vec![YamlEntry::block("out", sink)],
    ));
    lines.extend(dead_letter);
    YamlEntry::block(name, lines)
}

/// Reads the source, and infers its settings and types.
async fn infer(
    args: &InitArgs,
    answers: &Answers,
    source: &SourceArg,
    hint: &UrlHint,
    reading: Reading,
) -> Result<Inference, Undecided> {
    let file = args.config.path();
    let folder = folder_of(file);
    let files = |kind, keys| FileSource {
        kind,
        keys,
        folder,
        reading,
        allows_other_headers: hint.other_headers.is_some(),
        is_upsert: !args.key.is_empty(),
        answers,
        questions: Vec::new(),
    };
    match source {
        SourceArg::Files(pattern) => {
            files(
                "file",
                vec![YamlEntry::new("path", path_for_config(file, pattern))],
            )
            .infer()
            .await
        }
        SourceArg::Objects(url) => files("s3", super::bucket::keys(url)).infer().await,
        SourceArg::Topic { brokers, topic } => {
            let inference =
                Inference::of_topic(&topic_url(brokers, topic), folder, reading).await?;
            let mut questions = Vec::new();
            inference.add_questions(answers, &mut questions);
            match questions.is_empty() {
                true => Ok(inference),
                false => Err(Undecided::Questions(questions)),
            }
        }
    }
}

fn folder_of(file: &Path) -> &Path {
    file.parent()
        .filter(|folder| !folder.is_empty())
        .unwrap_or(Path::new("."))
}

fn not_read(error: SourceError) -> Failure {
    Failure::Coded {
        code: error.code,
        message: error.message,
        exit: Exit::NotPossible,
    }
}

/// Asks a cluster for its servers, and returns the key `grant` that lets the sink reach them.
/// Returns `None` if the sink's schema describes no such list. For a small cluster, it also adds
/// keys to `config`, as the schema says.
fn grant(
    target: &TargetUrl,
    hint: &UrlHint,
    config: &mut Map<String, Value>,
) -> Result<Option<YamlEntry>, Failure> {
    let Some((listing, server)) = hint.servers.as_ref().zip(target.server(hint)) else {
        return Ok(None);
    };
    let servers = listing.ask(&server, target)?;
    let others: Vec<String> = servers.iter().map(ToString::to_string).collect();
    if others.len() < listing.enough {
        config.extend(listing.otherwise.clone());
    }
    let host_and_port = server.rsplit('/').take(1);
    let all: Vec<&str> = host_and_port
        .chain(others.iter().map(String::as_str))
        .collect();
    Ok(Some(
        YamlEntry::new("grant", json!({ "http": all })).with_note(format!(
            "{server} lists {} as servers of its cluster, so this grant lets the sink connect to \
             them",
            others.join(", ")
        )),
    ))
}

/// The keys of the sink's `config`: those from the URL, the inferred conventions for dates and
/// decimals, and the columns whose names differ from their fields.
fn sink_keys(
    config: Map<String, Value>,
    password: Option<&PasswordSource<'_>>,
    hint: &UrlHint,
    inference: &Inference,
    preview: &Preview,
) -> Vec<YamlEntry> {
    let line = |(key, value): (String, Value)| match password {
        Some(password) if value == PASSWORD => YamlEntry {
            key,
            value: YamlValue::Variable(password.variable()),
            note: None,
        },
        _ => YamlEntry::new(&key, value),
    };
    let mut keys: Vec<YamlEntry> = config.into_iter().map(line).collect();
    let Reading {
        date_order,
        decimal_mark,
        ..
    } = inference.reading;
    let order = date_order.map(|order| {
        YamlEntry::new(
            "date_order",
            if order == Order::DayFirst {
                "dmy"
            } else {
                "mdy"
            },
        )
    });
    let mark = decimal_mark.map(|mark| {
        YamlEntry::new(
            "decimal_mark",
            if mark == Mark::Comma {
                "comma"
            } else {
                "point"
            },
        )
    });
    keys.extend(
        order
            .into_iter()
            .chain(mark)
            .map(|line| line.with_note("this option applies to every column that is not text")),
    );

    // A CSV source renames its fields itself, so only JSON needs a mapping in the sink.
    if inference.is_json
        && let Some(key) = &hint.renames
    {
        let renamed = Vec::from_iter(
            column_names(inference.has_schemas, preview)
                .into_iter()
                .filter(|(column, field)| column != field)
                .map(|(column, field)| YamlEntry::new(&column, field)),
        );
        if !renamed.is_empty() {
            keys.push(YamlEntry::block(key, renamed));
        }
    }
    keys
}

/// For a sink that renames JSON fields: the name of each field's column, and the field. A name from
/// a schema changes only if it is too long.
fn column_names(has_schemas: bool, preview: &Preview) -> Vec<(String, String)> {
    let fields = Vec::from_iter(preview.columns.iter().map(|(name, _)| name.clone()));
    let pair = |(column, field): (String, String)| {
        let is_kept = has_schemas && field.len() <= MAX_COLUMN_BYTES;
        (if is_kept { field.clone() } else { column }, field)
    };
    plain(&fields).into_iter().zip(fields).map(pair).collect()
}

/// The sink's keys for upserts, and for CSV files with different headers.
fn keys_for_records(
    args: &InitArgs,
    hint: &UrlHint,
    inference: &Inference,
) -> Result<Map<String, Value>, Failure> {
    let mut keys = hint
        .other_headers
        .clone()
        .filter(|_| inference.has_other_headers)
        .unwrap_or_default();
    let mut columns = column_names(inference.has_schemas, &inference.preview);
    if !inference.is_json || hint.renames.is_none() {
        columns
            .iter_mut()
            .for_each(|(column, field)| column.clone_from(field));
    }
    // The user may write a name as the file does, or as the table will.
    let find = |given: &String| {
        let simplified = plain(std::slice::from_ref(given)).concat();
        let exact = columns.iter().find(|(_, field)| field == given);
        match exact.or_else(|| columns.iter().find(|(column, _)| *column == simplified)) {
            Some((column, _)) => Ok(column.clone()),
            None if columns.is_empty() => Ok(given.clone()),
            None => Err(Failure::Coded {
                code: code::INIT_NO_TABLE,
                message: format!(
                    "`--key` names {given:?}, but the columns are {:?}; pass some of these",
                    Vec::from_iter(columns.iter().map(|(column, _)| column))
                ),
                exit: Exit::Usage,
            }),
        }
    };
    let key = args.key.iter().map(find).collect::<Result<Vec<_>, _>>()?;
    keys.extend(upsert::sink_keys(hint, &key));
    Ok(keys)
}

fn read_if_there(file: &Path) -> Result<Option<String>, Failure> {
    match fs::read_to_string(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        read => read.map(Some).map_err(|error| not_written(file, &error)),
    }
}

/// Returns the configuration's text with `pipeline` added. `old` is the present text, if the file
/// exists.
fn with_pipeline(file: &Path, old: Option<&str>, pipeline: &YamlEntry) -> Result<String, Failure> {
    let Some(old) = old else {
        return Ok(format!("pipelines:\n{}", pipeline.yaml(2)));
    };
    add_pipeline(old, &pipeline.key, &pipeline.yaml(0)).map_err(|why| {
        let message = match why {
            NotAdded::NameIsTaken => {
                format!(
                    "{} has a pipeline `{}` already; pass `--name` with another name",
                    file.display(),
                    pipeline.key
                )
            }
            NotAdded::NoPlace => {
                format!(
                    "cannot add a pipeline to {}: the file must be valid YAML, with each pipeline \
                     on its own line below `pipelines:`. Correct the file, or choose a new one \
                     with `--config`",
                    file.display()
                )
            }
        };
        Failure::Coded {
            code: code::INIT_NOT_WRITTEN,
            message,
            exit: Exit::NotPossible,
        }
    })
}

/// Writes the configuration. An existing file is replaced atomically, so that a full disk cannot
/// truncate it, and a watching host never reads half of it.
fn write(file: &Path, text: &str, exists: bool) -> io::Result<()> {
    let file = if exists {
        file.canonicalize()?
    } else {
        file.to_owned()
    };
    let new = if exists {
        file.with_added_extension("new")
    } else {
        file.clone()
    };
    let mut created = File::create_new(&new)?;
    let mut fill = || {
        created.set_permissions(file.metadata()?.permissions())?;
        created.write_all(text.as_bytes())?;
        created.sync_all()?;
        fs::rename(&new, &file)
    };
    fill().inspect_err(|_| drop(fs::remove_file(&new)))
}

fn report(
    file: &Path,
    pipeline: &YamlEntry,
    preview: &Preview,
    password_file: Option<PathBuf>,
    output: Output,
) {
    let notes = pipeline.notes();
    if output.json {
        return output.data(
            &json!({
                "file": file,
                "pipeline": pipeline.key,
                "password_file": password_file,
                "notes": notes,
                "preview": preview.json(),
            })
            .to_string(),
        );
    }
    output.tell(&format!(
        "Wrote the pipeline {} into {}.",
        pipeline.key,
        file.display()
    ));
    for note in notes {
        output.tell(&format!("  {note}"));
    }
    if let Some(text) = preview.text() {
        output.tell(&format!("\n{text}\n"));
    }
    if let Some(path) = password_file {
        output.tell(&format!(
            "The password is in {}, which only you can read. Keep that file out of version \
             control.",
            path.display()
        ));
    }
    output.tell(&format!(
        "Now run `weir run{}`. Keep the ledger, in which Weir will store its progress.",
        argument(file)
    ));
}
