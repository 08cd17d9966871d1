//! Cases about a plugin's description, and about its behaviour before the first transaction.

use std::collections::BTreeSet;

use serde::Serialize;
use weir_protocol::Lane;
use weir_records::{Call, PluginError, Profile, Role};

use crate::answer::{CaseExit, Checked};
use crate::bench::LANES;
use crate::target::{FolderSnapshot, writable};
use crate::trial::Trial;

pub(super) async fn the_description_is_sound(trial: &mut Trial) -> Checked {
    let description = trial.bench.plugin.description();
    sound_schema(&description.config_schema)?;
    let formats: BTreeSet<_> = description.handle_formats.iter().collect();
    if formats.len() != description.handle_formats.len() {
        return broken(
            "handle-formats, each once",
            description.handle_formats.join(", "),
        );
    }
    let unnamed = |name: &str| {
        !name
            .split_once(':')
            .is_some_and(|(_, rest)| rest.contains('/'))
    };
    if let Some(need) = description.needs.iter().find(|need| unnamed(&need.name)) {
        return broken(
            "entries in `needs` that are interfaces without a version, as in \
             `wasi:http/outgoing-handler`",
            format!("`{}`", need.name),
        );
    }
    let silent = description
        .needs
        .iter()
        .find(|need| need.why.trim().is_empty());
    match silent {
        Some(need) => broken(
            "a reason for each entry in `needs`",
            format!("none for `{}`", need.name),
        ),
        None => Ok(()),
    }
}

/// Requires a config schema that is a valid JSON Schema and describes an object.
pub(crate) fn sound_schema(schema: &serde_json::Value) -> Checked {
    if let Err(error) = jsonschema::meta::validate(schema) {
        return broken(
            "a config-schema that is a JSON Schema",
            format!("at `{}`: {error}", error.instance_path()),
        );
    }
    if let Some(kind) = schema.get("type").and_then(serde_json::Value::as_str)
        && kind != "object"
    {
        return broken(
            "a config-schema of an object",
            format!("one of type {kind}"),
        );
    }
    Ok(())
}

fn broken(expected: &str, found: String) -> Checked {
    Err(CaseExit::found("the result of describe", expected, found))
}

pub(super) async fn a_repeated_describe_gives_the_same_answer(trial: &mut Trial) -> Checked {
    let bench = trial.bench.clone();
    let again = bench
        .timed(Call::Describe, "describe", bench.plugin.describe_again())
        .await;
    same_descriptions(bench.plugin.description(), again)
}

/// Requires that two further answers to `describe`, from another instance, equal the first.
pub(crate) fn same_descriptions<D: PartialEq + Serialize>(
    first: &D,
    again: Result<[D; 2], PluginError>,
) -> Checked {
    let again = again.map_err(|error| {
        CaseExit::found(
            "describe, twice in another instance",
            "the same result each time",
            error.to_string(),
        )
    })?;
    for (which, description) in [
        "describe in another instance",
        "describe again in the same instance",
    ]
    .into_iter()
    .zip(&again)
    {
        if description != first {
            let found = serde_json::to_string(description).unwrap_or_default();
            return Err(CaseExit::found(
                which,
                "the result that it returned before",
                found,
            ));
        }
    }
    Ok(())
}

pub(super) async fn every_instance_names_the_same_target(trial: &mut Trial) -> Checked {
    let wanted = about_target(&trial.bench.profile);
    // A host opens no writer of a deferred sink.
    let writers = if trial.bench.plugin.is_deferred() {
        0
    } else {
        LANES
    };
    let writers = (0..writers).map(|lane| (Role::Writer, Lane(lane)));
    for (role, lane) in writers.chain([(Role::Committer, Lane(0)), (Role::Probe, Lane(0))]) {
        let subject = trial.open(role, lane).await?;
        let found = about_target(subject.profile());
        subject.end().await?;
        for ((field, wanted), (_, found)) in wanted.iter().zip(found) {
            if found != *wanted {
                let looked_at = format!(
                    "`{field}` in the profile of a {} of lane {lane}",
                    role.as_str()
                );
                return Err(CaseExit::found(
                    looked_at,
                    format!("{wanted}, as a probe instance reports with the same config"),
                    found,
                ));
            }
        }
    }
    for (field, value) in wanted {
        trial.note(format!("{field}: {value}"));
    }
    Ok(())
}

/// The profile's fields about the target, under their names in the contract.
fn about_target(profile: &Profile) -> [(&'static str, String); 3] {
    let names: Vec<String> = profile
        .also_known_as
        .iter()
        .map(|name| format!("`{name}`"))
        .collect();
    [
        ("target", format!("`{}`", profile.target)),
        (
            "also-known-as",
            if names.is_empty() {
                "no other name".to_owned()
            } else {
                names.join(", ")
            },
        ),
        (
            "labels-kept-s",
            profile.labels_kept.map_or_else(
                || "for ever, or not specified".to_owned(),
                |kept| format!("{} s", kept.as_secs()),
            ),
        ),
    ]
}

pub(super) async fn open_changes_nothing_at_the_target(trial: &mut Trial) -> Checked {
    let mut writer = trial.writer().await?;
    let ready = trial.prepare(&mut writer).await?;
    let under_way = trial.claim()?;
    let batches = trial.batches(2, 5);
    let (early, late) = batches.split_at(1);
    let mut taken = writer.write(&under_way, early).await?;
    unchanged_by(trial, Role::Writer).await?;
    unchanged_by(trial, Role::Committer).await?;
    unchanged_by(trial, Role::Probe).await?;
    for batch in late {
        taken += writer.take(&under_way, batch).await?;
    }
    let second = writer.prepared(&under_way, taken).await?;
    writer.end().await?;
    trial.commit_in_new_committer(&[ready, second]).await
}

pub(super) async fn a_sender_changes_nothing_in_open(trial: &mut Trial) -> Checked {
    trial.deliver_a_few().await?;
    unchanged_by(trial, Role::Committer).await?;
    unchanged_by(trial, Role::Probe).await
}

/// Requires that opening and closing an instance in `role` changes neither the granted folders nor
/// the target's records.
async fn unchanged_by(trial: &mut Trial, role: Role) -> Checked {
    let grants = trial.bench.sink.grants.clone();
    let before = FolderSnapshot::take(&grants);
    trial.open(role, Lane(1)).await?.end().await?;
    if let Some(difference) = before.difference(&FolderSnapshot::take(&grants)) {
        let looked_at = format!("the granted folders after open of a {}", role.as_str());
        return Err(CaseExit::found(
            looked_at,
            "the files that were there before, unchanged",
            difference,
        ));
    }
    trial
        .shows_exactly(&format!("after open of a {}", role.as_str()))
        .await
}

pub(super) async fn a_probe_writes_nothing(trial: &mut Trial) -> Checked {
    if writable(&trial.bench.sink.grants).next().is_none() {
        trial.needs_inspection()?;
    }
    unchanged_by(trial, Role::Probe).await?;
    unchanged_by(trial, Role::Probe).await
}
