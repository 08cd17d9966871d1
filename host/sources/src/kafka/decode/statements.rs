//! Says what a statement of MySQL does to the rows of tables, beyond what change events show.

use sqlparser::ast::{
    AlterColumnOperation, AlterTableOperation, ColumnDef, ColumnOption, Expr, ObjectName,
    ObjectType, RenameTableNameKind, Statement,
};
use sqlparser::dialect::MySqlDialect;
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use weir_records::migration::CopyMark;

use crate::kafka::position::KafkaPosition;

/// The most characters of a statement that a mark quotes.
const MAX_QUOTED_CHARS: usize = 200;
/// The first words of the statements that change no row of an existing table.
const HARMLESS: &str = "analyze begin check commit create flush grant optimize revoke savepoint set \
                        use";

/// A statement that is not known to leave each row as it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RowEffect {
    pub(crate) kind: EffectKind,
    pub(crate) tables: Vec<NamedTables>,
    /// The start of the statement, in quotes.
    quoted: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EffectKind {
    Truncate,
    Drop,
    Rename,
    /// An insert, an update or a delete, for which the binary log has no rows.
    Write,
    Unknown,
}

/// The tables that one name in a statement may stand for. `None` stands for any name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct NamedTables {
    pub(crate) database: Option<String>,
    pub(crate) table: Option<String>,
}

impl RowEffect {
    /// Returns `None` for a harmless statement. `database` is the default for its names, or empty.
    pub(crate) fn of(sql: &str, database: &str) -> Option<Self> {
        let (kind, mut tables) = match Parser::new(&MySqlDialect {}).try_with_sql(sql) {
            Ok(parser) => effect(parser, database)?,
            Err(_) => (EffectKind::Unknown, vec![NamedTables::default()]),
        };
        tables.dedup();
        Some(Self {
            kind,
            tables,
            quoted: format!("{:?}", format!("{sql:.MAX_QUOTED_CHARS$}")),
        })
    }

    /// The mark for the statement at `place`, with the names of all its tables.
    pub(crate) fn mark(&self, place: &KafkaPosition) -> CopyMark {
        let advice = match self.kind {
            EffectKind::Write => ". Set `binlog_format=ROW` in MySQL",
            _ => "",
        };
        let asks = matches!(self.kind, EffectKind::Drop | EffectKind::Rename);
        CopyMark {
            names: self.tables.iter().map(|it| it.table.clone()).collect(),
            concerns_new_tables: self.kind == EffectKind::Rename,
            reason: format!(
                "at {place}, the source has run a statement that may change rows without events: \
                 {}{advice}",
                self.quoted
            ),
            event: asks.then(|| format!("statement in {}", place.in_event())),
            logged: None,
        }
    }
}

fn effect(mut parser: Parser<'_>, database: &str) -> Option<(EffectKind, Vec<NamedTables>)> {
    let words = words(&parser);
    let named = |name: &ObjectName| {
        let mut parts = name.0.iter().rev().filter_map(|part| part.as_ident());
        let table = parts.next().map(|it| it.value.clone());
        let database = parts.next().map_or(database, |it| &it.value);
        NamedTables {
            database: (!database.is_empty()).then(|| database.to_owned()),
            table,
        }
    };
    let statement = parser.parse_statement().ok();
    let is_whole = matches!(parser.peek_token().token, Token::EOF | Token::SemiColon);
    let (kind, names) = match statement.filter(|_| is_whole) {
        Some(Statement::Truncate(it)) => {
            let names = it.table_names.into_iter().map(|it| it.name);
            (EffectKind::Truncate, names.collect())
        }
        Some(Statement::Drop {
            object_type: ObjectType::Database | ObjectType::Schema,
            names,
            ..
        }) => {
            let all_of = |name| NamedTables {
                database: named(name).table,
                table: None,
            };
            return Some((EffectKind::Drop, names.iter().map(all_of).collect()));
        }
        Some(Statement::Drop {
            object_type: ObjectType::Table,
            temporary: false,
            names,
            ..
        }) => (EffectKind::Drop, names),
        Some(Statement::Drop { .. }) => return None,
        Some(Statement::RenameTable(all)) => {
            let names = all.into_iter().flat_map(|it| [it.old_name, it.new_name]);
            (EffectKind::Rename, names.collect())
        }
        Some(Statement::AlterTable(it)) if it.operations.iter().all(keeps_rows) => return None,
        Some(Statement::AlterTable(it)) => match it.operations.into_iter().find_map(new_name) {
            Some(new) => (EffectKind::Rename, vec![it.name, new]),
            None => (EffectKind::Unknown, vec![it.name]),
        },
        _ => return by_words(words),
    };
    Some((kind, names.iter().map(named).collect()))
}

/// The names and the keywords of a statement.
fn words(parser: &Parser<'_>) -> Vec<(String, Keyword)> {
    let tokens = (0..).map(|index| &parser.token_at(index).token);
    let word = |token: &Token| match token {
        Token::Word(word) => Some((word.value.clone(), word.keyword)),
        _ => None,
    };
    let tokens = tokens.take_while(|token| **token != Token::EOF);
    tokens.filter_map(word).collect()
}

/// Judges any other statement by its first words. Each of its words may name a table.
fn by_words(words: Vec<(String, Keyword)>) -> Option<(EffectKind, Vec<NamedTables>)> {
    use Keyword::{ALTER, CREATE, DELETE, DROP, INSERT, OR, RENAME, REPLACE, TABLE, UPDATE};
    let first = words.first()?.0.to_ascii_lowercase();
    let kind = match *Vec::from_iter(words.iter().map(|(_, keyword)| *keyword)) {
        [CREATE, OR, REPLACE, TABLE, ..] | [DROP, TABLE, ..] => EffectKind::Drop,
        [RENAME, TABLE, ..] => EffectKind::Rename,
        [INSERT | UPDATE | DELETE | REPLACE, ..] => EffectKind::Write,
        [ALTER, TABLE | Keyword::IGNORE | Keyword::NoKeyword, ..] => EffectKind::Unknown,
        // These concern another kind of object, such as an index, a trigger or a user.
        [ALTER | DROP | RENAME, ..] => return None,
        _ if HARMLESS.split(' ').any(|word| word == first) => return None,
        // The end of an XA transaction does not name its tables.
        _ if first == "xa" => {
            let is_undone = words.iter().any(|(_, it)| *it == Keyword::ROLLBACK);
            return is_undone.then(|| (EffectKind::Unknown, vec![NamedTables::default()]));
        }
        _ => EffectKind::Unknown,
    };
    let named = |(word, _)| NamedTables {
        database: None,
        table: Some(word),
    };
    Some((kind, words.into_iter().map(named).collect()))
}

fn new_name(operation: AlterTableOperation) -> Option<ObjectName> {
    match operation {
        AlterTableOperation::RenameTable {
            table_name: RenameTableNameKind::As(name) | RenameTableNameKind::To(name),
        } => Some(name),
        _ => None,
    }
}

/// Whether the rows stay as they are, apart from what the schema of the next event shows. A new
/// definition of a column can round or replace its values.
fn keeps_rows(operation: &AlterTableOperation) -> bool {
    use AlterTableOperation as Operation;
    match operation {
        Operation::AddColumn { column_def, .. } => has_plain_value(column_def),
        Operation::AlterColumn { op, .. } => matches!(
            op,
            AlterColumnOperation::SetDefault { .. } | AlterColumnOperation::DropDefault
        ),
        Operation::AddConstraint { .. }
        | Operation::DropConstraint { .. }
        | Operation::DropColumn { .. }
        | Operation::DropPrimaryKey { .. }
        | Operation::DropForeignKey { .. }
        | Operation::DropIndex { .. }
        | Operation::RenameColumn { .. }
        | Operation::Algorithm { .. }
        | Operation::Lock { .. }
        | Operation::AutoIncrement { .. } => true,
        _ => false,
    }
}

/// Whether the older rows get NULL or a constant in a new column, and not a computed value.
fn has_plain_value(column: &ColumnDef) -> bool {
    column.options.iter().all(|it| match &it.option {
        ColumnOption::Default(value) => matches!(value, Expr::Value(_) | Expr::UnaryOp { .. }),
        ColumnOption::Null
        | ColumnOption::NotNull
        | ColumnOption::Unique(_)
        | ColumnOption::CharacterSet(_)
        | ColumnOption::Collation(_)
        | ColumnOption::Comment(_) => true,
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

    use super::*;

    #[test]
    fn a_statement_marks_its_tables_unless_it_is_known_to_be_harmless() {
        for sql in [
            "create table t (id int) partition by hash (id) partitions 4",
            "CREATE DEFINER=`root`@`%` TRIGGER x BEFORE INSERT ON t FOR EACH ROW SET @a = 1",
            "/* migration 7 */ alter table t add `partition` int not null default -1 after id",
            "alter table t add index i (a), drop column b, algorithm = inplace",
            "alter table t rename column a to b",
            "drop index i on t",
            "DROP TEMPORARY TABLE IF EXISTS t",
            "drop trigger x",
            "XA COMMIT X'01',X'',1",
        ] {
            assert_eq!(RowEffect::of(sql, "shop"), None, "{sql}");
        }
        for (sql, kind, tables) in [
            ("truncate t", EffectKind::Truncate, "shop.t"),
            (
                "DROP TABLE `a b`, d.`订单` /* x */",
                EffectKind::Drop,
                "shop.a b d.订单",
            ),
            ("drop database d", EffectKind::Drop, "d.*"),
            (
                "rename table a to b, c to a",
                EffectKind::Rename,
                "shop.a shop.b shop.c shop.a",
            ),
            (
                "alter table a rename to b",
                EffectKind::Rename,
                "shop.a shop.b",
            ),
            (
                "alter table t add v int as (n * 10) stored",
                EffectKind::Unknown,
                "shop.t",
            ),
            (
                "alter table t add v text default ('none')",
                EffectKind::Unknown,
                "shop.t",
            ),
            (
                "alter table t modify at datetime(0)",
                EffectKind::Unknown,
                "shop.t",
            ),
            (
                "alter table t truncate partition p0",
                EffectKind::Unknown,
                "*.t",
            ),
            (
                "alter table t exchange partition p0 with table u",
                EffectKind::Unknown,
                "*.u",
            ),
            ("update t set n = 1", EffectKind::Write, "*.t"),
            ("XA ROLLBACK X'01',X'',1", EffectKind::Unknown, "*.*"),
            ("alter table `t", EffectKind::Unknown, "*.*"),
        ] {
            let effect = RowEffect::of(sql, "shop").unwrap();
            let shown = effect.tables.iter().map(|it| {
                [&it.database, &it.table]
                    .map(|name| name.as_deref().unwrap_or("*"))
                    .join(".")
            });
            let shown = Vec::from_iter(shown).join(" ");
            assert!(
                effect.kind == kind && shown.contains(tables),
                "{sql}: {effect:?}"
            );
        }
    }
}
