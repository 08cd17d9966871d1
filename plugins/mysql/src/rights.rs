//! Finds the privileges that the user lacks, and gives the SQL that grants them. It reads
//! `SHOW GRANTS`, because `information_schema` leaves out the privileges of roles.

use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_sdk::table::Mode;

use crate::config::Config;
use crate::connection::Connection;
use crate::error::NO_PRIVILEGE;
use crate::labels;
use crate::sql::{name, text};

const HIDDEN_TRIGGERS: &str = ". The sink needs TRIGGER only to see triggers, which could block a \
                               staged commit; with `trust_triggers: true`, it does not need that \
                               privilege";

/// A line of `SHOW GRANTS` about the target's database.
struct Grant {
    /// The table as written in SQL: `*`, or a quoted name.
    table: String,
    rights: Vec<String>,
    /// Whether the line is a partial revoke, which takes a database out of a global grant.
    is_revoked: bool,
}

/// Fails if the user lacks a required privilege. If only the privileges for reusable staging tables
/// are missing, it returns the statement that grants them.
pub(crate) fn check(db: &mut Connection, config: &Config) -> Result<Option<String>, Error> {
    let grants = read(db, config)?;
    let keys = &config.options.keys;
    let stages = config.stages();
    let upserts = config.sql.mode == Mode::Upsert;
    let deletes = keys.deleted.field().is_some();
    let lacks = |table: &str, needed: &[(&'static str, bool)]| -> Vec<_> {
        needed
            .iter()
            .filter(|(right, is_needed)| *is_needed && !allows(&grants, table, right))
            .map(|(right, _)| *right)
            .collect()
    };
    let writing = [("SELECT", true), ("INSERT", true), ("UPDATE", upserts)];
    let staging = [
        ("CREATE", true),
        ("DROP", true),
        ("ALTER", deletes || config.keeps_missing()),
    ];
    let target = name(&config.sql.table);
    let own = name(labels::TABLE);
    let of_target = [
        ("DELETE", deletes),
        ("TRIGGER", stages && !config.sql.trust_triggers),
    ];
    let of_labels = ["SELECT", "INSERT", "UPDATE", "DELETE"].map(|right| (right, true));
    let on_database = if stages {
        lacks("*", &[writing, staging].concat())
    } else {
        Vec::new()
    };
    let on_target = lacks(&target, &[&writing[..], &of_target].concat());
    let on_labels = lacks(&own, &of_labels);
    let mut sql = Vec::new();
    // A GRANT on `weir_labels` fails unless that table exists.
    let needs_labels = !on_labels.is_empty() || target == own && !on_target.is_empty();
    if (needs_labels || !allows(&grants, &own, "CREATE")) && !labels::is_visible(db)? {
        sql.push(format!(
            "USE {}; {};",
            name(&config.server.database),
            labels::CREATE
        ));
    }
    let account: String = db.value("select current_user()")?;
    let (user, host) = account.rsplit_once('@').unwrap_or((&account, "%"));
    let grant = |table: &str, rights: &[&str]| {
        (!rights.is_empty()).then(|| {
            format!(
                "GRANT {} ON {}.{table} TO {}@{};",
                rights.join(", "),
                name(&config.server.database),
                text(user),
                text(host)
            )
        })
    };
    sql.extend(grant("*", &on_database));
    sql.extend(grant(&target, &on_target));
    sql.extend(grant(&own, &on_labels));
    let further = grant(
        "*",
        &lacks(
            "*",
            &["ALTER", "UPDATE", "DELETE"].map(|right| (right, stages)),
        ),
    );
    if sql.is_empty() {
        return Ok(further);
    }
    sql.extend(further);
    let hint = if on_target.contains(&"TRIGGER") {
        HIDDEN_TRIGGERS
    } else {
        ""
    };
    Err(refused(format!(
        "{account} lacks privileges{hint}; have an administrator run: {}",
        sql.join(" ")
    ))
    .with_code(NO_PRIVILEGE))
}

/// Grants are listed from the widest scope to the narrowest, so the last one for a privilege wins.
fn allows(grants: &[Grant], table: &str, right: &str) -> bool {
    let covers = |grant: &&Grant| grant.table == "*" || grant.table.eq_ignore_ascii_case(table);
    let last = grants.iter().filter(covers).rfind(|grant| {
        grant
            .rights
            .iter()
            .any(|one| one == right || one == "ALL PRIVILEGES")
    });
    last.is_some_and(|grant| !grant.is_revoked)
}

fn read(db: &mut Connection, config: &Config) -> Result<Vec<Grant>, Error> {
    let mut grants = Vec::new();
    for [line] in db.rows("show grants")? {
        let Some((database, grant)) = parse(&line) else {
            continue;
        };
        // In a grant on a whole database, the name is a LIKE pattern.
        let is_ours = database == "*"
            || database.eq_ignore_ascii_case(&name(&config.server.database))
            || (grant.table == "*"
                && db.exists(&format!(
                    "dual where {} like {}",
                    text(&name(&config.server.database)),
                    text(database)
                ))?);
        grants.extend(is_ours.then_some(grant));
    }
    Ok(grants)
}

/// Parses a line of `SHOW GRANTS`. Also returns its database, as written in SQL.
fn parse(line: &str) -> Option<(&str, Grant)> {
    let (verb, rest) = line.split_once(' ')?;
    let (rights, rest) = rest.split_once(" ON ")?;
    let (database, rest) = split_name(rest)?;
    let (table, _) = split_name(rest.strip_prefix('.')?)?;
    Some((
        database,
        Grant {
            table: table.into(),
            rights: rights.split(", ").map(String::from).collect(),
            is_revoked: verb == "REVOKE",
        },
    ))
}

/// Splits after a quoted name or a `*`.
fn split_name(sql: &str) -> Option<(&str, &str)> {
    let mut is_quoted = false;
    sql.split_at_checked(sql.find(|letter| {
        is_quoted ^= letter == '`';
        !is_quoted && ". ".contains(letter)
    })?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_right_counts_for_whole_tables_only_and_until_it_is_revoked() {
        let lines = [
            "GRANT SELECT, DROP, CREATE VIEW ON *.* TO `u`@`%`",
            "REVOKE DROP ON `d`.* FROM `u`@`%`",
            "GRANT INSERT, UPDATE (`a`, `b`) ON `d`.`a``. b` TO `u`@`%`",
            "GRANT `role`@`%` TO `u`@`%`",
        ];
        let grants: Vec<_> = lines
            .iter()
            .filter_map(|line| Some(parse(line)?.1))
            .collect();
        let all = ["SELECT", "DROP", "CREATE", "INSERT", "UPDATE"];
        assert_eq!(
            all.map(|right| allows(&grants, &name("a`. b"), right)),
            [true, false, false, true, false]
        );
        assert!(!allows(&grants, "*", "INSERT"));
    }
}
