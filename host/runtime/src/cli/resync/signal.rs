//! Writes the signal that asks a Debezium connector for a blocking snapshot. Unlike an incremental
//! one, that snapshot marks its last row, so the pipeline can tell when its copy is complete.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::{Value, json};
use weir_sources::kafka::EventTable;

use super::{ResyncArgs, not_possible};
use crate::cli::Failure;
use crate::cli::output::Output;

/// The signal for one connector. The field names are keys of the JSON output.
#[derive(Serialize)]
pub(super) struct Signal {
    /// The connector's `topic.prefix`, if the topic's name shows it.
    prefix: Option<String>,
    /// The statement that sends the signal through the source database.
    sql: String,
    /// The value of the record that sends the signal through Kafka.
    kafka: Value,
}

/// Returns a signal for each connector that writes to `topics`. `time` makes its id unique.
pub(super) fn for_topics(
    args: &ResyncArgs,
    topics: &BTreeSet<String>,
    time: i64,
) -> Result<Vec<Signal>, Failure> {
    let id = &args.pause.pipeline;
    if topics.is_empty() {
        return Err(not_possible(id, "none of its topics exists"));
    }
    let mut tables = BTreeMap::<Option<&str>, Vec<&str>>::new();
    for topic in topics {
        let parts = prefix_and_table(topic);
        let table = match (&args.source_table, parts) {
            (Some(table), _) if topics.len() == 1 => table.as_str(),
            (None, Some((_, table))) => table,
            _ if topics.len() == 1 => {
                let why = format!(
                    "the name of topic {topic} does not show the source's table; name that table \
                     with `--source-table SCHEMA.TABLE`"
                );
                return Err(not_possible(id, &why));
            }
            _ => {
                let why = format!(
                    "it reads several topics, and Weir cannot ask for a snapshot that refills \
                     {topic}. That needs topic names of the form PREFIX.SCHEMA.TABLE, and no \
                     `--source-table`. Split the pipeline with `each`, so that each topic has its \
                     own pipeline and table"
                );
                return Err(not_possible(id, &why));
            }
        };
        tables
            .entry(parts.map(|(prefix, _)| prefix))
            .or_default()
            .push(table);
    }
    let signal = |(number, (prefix, tables)): (usize, (Option<&str>, Vec<&str>))| {
        Signal::new(args, (time, number), prefix, &tables)
    };
    Ok(tables.into_iter().enumerate().map(signal).collect())
}

/// Returns the signal for the table that the events name. Debezium reads that name as a regular
/// expression.
pub(super) fn for_table(args: &ResyncArgs, table: &EventTable, time: i64) -> Signal {
    let escaped = table.collection.chars().map(|letter| match letter {
        '$' | '(' | ')' | '*' | '+' | '?' | '{' | '|' => format!("[{letter}]"),
        other => other.to_string(),
    });
    Signal::new(
        args,
        (time, 0),
        table.prefix.as_deref(),
        &[&String::from_iter(escaped)],
    )
}

/// Returns the signal for one table of a pipeline with `route`.
pub(super) fn for_routed_table(
    args: &ResyncArgs,
    table: &str,
    time: i64,
) -> Result<Signal, Failure> {
    let why = format!(
        "a routed name does not show the table's schema; add `--source-table SCHEMA.{table}`"
    );
    let source_table = args.source_table.as_deref();
    let source_table = source_table.ok_or_else(|| not_possible(&args.pause.pipeline, &why))?;
    Ok(Signal::new(args, (time, 0), None, &[source_table]))
}

/// Divides a topic's name of Debezium's form `PREFIX.SCHEMA.TABLE`. The prefix may contain dots.
pub(in crate::cli) fn prefix_and_table(topic: &str) -> Option<(&str, &str)> {
    let (dot, _) = topic.rmatch_indices('.').nth(1)?;
    Some((topic.get(..dot)?, topic.get(dot + 1..)?))
}

impl Signal {
    /// `time` and `number` make the signal's id unique.
    fn new(
        args: &ResyncArgs,
        (time, number): (i64, usize),
        prefix: Option<&str>,
        tables: &[&str],
    ) -> Self {
        let data = json!({ "type": "blocking", "data-collections": tables });
        Self {
            prefix: prefix.map(str::to_owned),
            sql: format!(
                "INSERT INTO {} (id, type, data) VALUES ('weir-{time}-{:08x}-{number}', 'execute-snapshot', '{}')",
                args.signal_table,
                std::process::id(),
                data.to_string().replace('\'', "''")
            ),
            kafka: json!({ "type": "execute-snapshot", "data": data }),
        }
    }

    /// Prints the statement as data, and explains it.
    pub(super) fn print(&self, output: Output) {
        let (connector, key) = match &self.prefix {
            Some(prefix) => (
                format!("the Debezium connector {prefix}"),
                format!("the key {prefix}"),
            ),
            None => (
                "Debezium".to_owned(),
                "its `topic.prefix` as the key".to_owned(),
            ),
        };
        output.tell(&format!(
            "To ask {connector} for the snapshot, run this in the source database:"
        ));
        output.data(&format!("{};", self.sql));
        output.tell(&format!(
            "If the connector reads signals from Kafka instead, write a record with {key} and this \
             value to its signal topic: {}",
            self.kafka
        ));
    }
}
