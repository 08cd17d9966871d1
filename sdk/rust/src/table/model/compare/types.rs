//! Compares a field's type with its column, and finds what its values need.

use weir_formats::names::Matcher;

use super::{Comparer, Pair, nullable};
use crate::schema::Type;
use crate::table::model::screen::{Edit, Watch};
use crate::table::model::{Change, Column, Domain, Scalar};

/// Where a part of a column lies.
#[derive(Clone)]
struct Place<'a> {
    /// As [`Change::outer`].
    outer: Vec<String>,
    /// As a [`Fault`](crate::table::model::Fault) names it.
    path: String,
    key: &'a [&'a Type],
}

/// What the values of a column must pass, by the names of their fields.
#[derive(Default)]
struct Limits {
    /// The parts that are narrower than their types.
    narrow: Domain,
    /// The parts that would store text as a number.
    numerals: Domain,
}

impl Comparer<'_> {
    /// `None` if the sink can take the field's values as they come.
    pub(super) fn watch(
        &mut self,
        Pair {
            field,
            name,
            column,
        }: Pair<'_>,
    ) -> Option<Watch> {
        let options = self.options;
        let column = column?;
        let is_key = self
            .table
            .key
            .iter()
            .chain(&options.rules.key)
            .chain(&options.rules.version)
            .any(|key| key == name);
        let mut watch = Watch {
            is_key,
            ..Watch::new(field, name)
        };
        watch.renames = options.sends_records && options.header.is_none() && field.name != name;
        let has_count = |kind: &Type| kind.contains(&|kind| matches!(kind, Type::Time(_, Some(_))));
        watch.keeps_counts = options.sends_records
            && field.kind.as_ref().is_some_and(has_count)
            && column.domain.contains(&Scalar::is_number)
            && !column.domain.contains(&is_time);
        let Some(kind) = field.kind.as_ref().filter(|_| !watch.keeps_counts) else {
            return watch.if_needed();
        };

        let key = self.key_types(name, &self.table.key);
        let wanted = self.target.column(name, kind, &key);
        let has = if wanted.sql == column.sql {
            &wanted.domain
        } else {
            &column.domain
        };
        let limits = self.limits(
            kind,
            column,
            &Place {
                outer: Vec::new(),
                path: name.to_owned(),
                key: &key,
            },
            &mut watch,
        );
        let limit = |domain: Domain| {
            domain
                .contains(&|scalar| scalar != Scalar::Other)
                .then(|| Column::new(name, "", domain))
        };
        watch.narrow = limit(limits.narrow).filter(|_| options.follows());
        watch.numerals = limit(limits.numerals);
        watch.edit = self.edit(&field.name, kind, has, &wanted.domain);
        if options.is_declared(&field.name) {
            let is_exact = has.covers(&watch.own.domain) && watch.own.domain.covers(has);
            watch.is_declared = !is_exact || !self.target.enforces(kind);
            watch.is_required = field.required && !column.not_null;
            watch.takes_own_syntax = matches!(has, Domain::List(_) | Domain::Single(Scalar::Other));
        }
        // JSON's `null` can be a document.
        if column.not_null
            && !wanted.not_null
            && !field.required
            && !is_key
            && *kind != Type::Json
            && options.follows()
        {
            let change = nullable(column);
            if options.keys.widen && self.target.widens(&change) {
                self.widen.push(change);
            } else {
                watch.for_null = Some(self.target.alter(self.table, &change));
            }
        }
        watch.if_needed()
    }

    fn edit(&self, field: &String, kind: &Type, has: &Domain, wanted: &Domain) -> Option<Edit> {
        let is_json = self.options.header.is_none() && !self.target.has_nested_columns();
        match (kind, has.scalar()?) {
            (Type::Bytes, Scalar::Bytes) if self.schema.details().bits.contains(field) => {
                Some(Edit::ReverseBytes)
            }
            (Type::Uuid, Scalar::UuidText) => Some(Edit::SpellUuid),
            (Type::String, Scalar::Json) if is_json => Some(Edit::TextToDocument),
            (Type::Json, Scalar::Text(_)) if is_json && has == wanted && self.options.follows() => {
                Some(Edit::AllToText)
            }
            (_, Scalar::Text(_)) if is_json && (kind.is_nested() || *kind == Type::Json) => {
                Some(Edit::NestedToText)
            }
            _ => None,
        }
    }

    fn limits(
        &mut self,
        kind: &Type,
        column: &Column,
        place: &Place<'_>,
        watch: &mut Watch,
    ) -> Limits {
        let inside = |name: Option<&str>| Place {
            outer: place.outer.iter().chain([&column.name]).cloned().collect(),
            path: name.map_or_else(
                || place.path.clone(),
                |name| format!("{}.{name}", place.path),
            ),
            key: &[],
        };
        match (kind, &column.domain) {
            _ if !self.target.has_nested_columns() => self.whole(kind, column, place, watch),
            (Type::List(item), Domain::List(part)) => self
                .limits(item, part, &inside(None), watch)
                .within(Domain::List),
            (Type::Map(value), Domain::Map(part)) => self
                .limits(value, part, &inside(None), watch)
                .within(Domain::Map),
            // A map whose keys are no strings comes as a list of pairs.
            (Type::List(pair), Domain::Map(part)) if let Some(value) = value_of_pair(pair) => {
                Limits::of_struct([(
                    "value",
                    self.limits(value, part, &inside(Some("value")), watch),
                )])
                .within(Domain::List)
            }
            (Type::Struct(fields), Domain::Struct(parts)) => {
                let names: Vec<_> = fields.iter().map(|(name, _)| name).collect();
                let mut all = Vec::new();
                for ((name, kind), at) in fields
                    .iter()
                    .zip(Matcher::new(parts.iter().map(|part| &*part.name)).pair(&names))
                {
                    if let Some(part) = at.and_then(|at| parts.get(at)) {
                        all.push((
                            name.as_str(),
                            self.limits(kind, part, &inside(Some(name)), watch),
                        ));
                    } else if self.options.ddl.add_columns {
                        let path = inside(Some(name)).path;
                        if let Some(new) = self.table.renamed.get(&path) {
                            self.differences.push(format!(
                                "{path:?} was renamed to {new:?} in {}, and is added again; \
                                 rename its field, too",
                                self.relation()
                            ));
                        }
                        self.add.push(Change {
                            outer: inside(None).outer,
                            old: None,
                            new: self.target.column(name, kind, &[]),
                        });
                    }
                }
                Limits::of_struct(all)
            }
            _ => self.whole(kind, column, place, watch),
        }
    }

    /// For a column that a statement can change only as a whole.
    fn whole(&mut self, kind: &Type, old: &Column, place: &Place<'_>, watch: &mut Watch) -> Limits {
        let wanted = self.target.column(&old.name, kind, place.key);
        let own = Column::of("", kind).domain;
        let is_special = old.domain.contains(&|scalar| scalar == Scalar::Other);
        if wanted.sql == old.sql
            || old.domain.covers(&wanted.domain)
            || old.domain.covers(&own)
            || is_special
        {
            return Limits::default();
        }
        let new = self
            .target
            .column(&old.name, &old.domain.joined(kind), place.key);
        let change = Change {
            outer: place.outer.clone(),
            old: Some(old.clone()),
            new: Column {
                sql: new.sql,
                domain: new.domain,
                ..old.clone()
            },
        };
        let is_wider = change.new.domain.covers(&old.domain);
        let can_widen = is_wider && self.target.widens(&change);
        if can_widen && self.options.keys.widen {
            self.widen.push(change);
            return Limits::default();
        }
        let remedy = format!(
            "{}run: {}",
            if can_widen {
                "set `widen: true`, or "
            } else {
                ""
            },
            self.target.alter(self.table, &change)
        );
        // Schemas know neither the lengths of text nor the decimals of times, so most tables of
        // users differ in those.
        let is_usual = is_wider
            && old
                .domain
                .contains(&|scalar| matches!(scalar, Scalar::Text(_) | Scalar::Time(..)));
        if !is_usual && !self.options.rules.round.contains(&place.path) {
            self.differences.push(format!(
                "the column {:?} of {} is {}, and its field is {kind}. It takes each value that \
                 stays the same; to change it, {remedy}",
                place.path,
                self.relation(),
                old.sql
            ));
        }
        watch.remedies.push((
            place.path.clone(),
            format!(
                "is {}, and cannot hold the value of a record, whose field is {kind}; {remedy}",
                old.sql
            ),
        ));
        let holds_all = matches!(old.domain.scalar(), Some(Scalar::Text(None) | Scalar::Json));
        Limits {
            narrow: if holds_all {
                Domain::default()
            } else {
                old.domain.clone()
            },
            numerals: numerals(kind, &old.domain),
        }
    }
}

impl Limits {
    fn within(self, outer: fn(Box<Column>) -> Domain) -> Self {
        Self {
            narrow: outer(Column::new("", "", self.narrow).into()),
            numerals: outer(Column::new("", "", self.numerals).into()),
        }
    }

    fn of_struct<'a>(parts: impl IntoIterator<Item = (&'a str, Self)>) -> Self {
        let (narrow, numerals) = parts
            .into_iter()
            .map(|(name, part)| {
                (
                    Column::new(name, "", part.narrow),
                    Column::new(name, "", part.numerals),
                )
            })
            .unzip();
        Self {
            narrow: Domain::Struct(narrow),
            numerals: Domain::Struct(numerals),
        }
    }
}

fn numerals(kind: &Type, domain: &Domain) -> Domain {
    let part =
        |kind: &Type, part: &Column| Column::new(&part.name, "", numerals(kind, &part.domain));
    match (kind, domain) {
        (Type::String | Type::Json, Domain::Single(scalar)) if scalar.is_number() => {
            Scalar::Numeral.into()
        }
        (Type::List(item), Domain::List(inner)) => Domain::List(part(item, inner).into()),
        (Type::Map(value), Domain::Map(inner)) => Domain::Map(part(value, inner).into()),
        (Type::Struct(fields), Domain::Struct(parts)) => Domain::Struct(
            parts
                .iter()
                .filter_map(|inner| {
                    Some(part(
                        &fields.iter().find(|(name, _)| *name == inner.name)?.1,
                        inner,
                    ))
                })
                .collect(),
        ),
        _ => Domain::default(),
    }
}

fn value_of_pair(pair: &Type) -> Option<&Type> {
    let Type::Struct(fields) = pair else {
        return None;
    };
    let [(key, _), (value, kind)] = fields.as_slice() else {
        return None;
    };
    (key == "key" && value == "value").then_some(kind)
}

fn is_time(scalar: Scalar) -> bool {
    matches!(scalar, Scalar::Time(..))
}
