//! Compares a field's type with its column, and works out how the field's values must be checked or
//! rewritten.

use weir_formats::names::Matcher;

use super::{FieldMatch, SchemaComparer, nullable, retyped};
use crate::model::field_rule::FieldRule;
use crate::model::validator::ValueEdit;
use crate::model::{Change, Column, Domain, Scalar};
use weir_contract::schema::Type;

/// The location of a column, or of a part of a nested column, in its table.
#[derive(Clone)]
struct ColumnLocation<'a> {
    /// The names of the enclosing columns, outermost first, as in [`Change::outer`].
    outer: Vec<String>,
    /// The dotted path by which a [`Fault`](crate::model::Fault) names this part.
    path: String,
    /// The types of all key columns if this is a key column, and otherwise empty.
    key: &'a [&'a Type],
}

/// The extra checks for the values of a column that does not match its field's type. Nested parts
/// have the names of the record's fields, and `Scalar::Other` marks a part without a check.
#[derive(Default)]
struct ValueLimits {
    /// The parts of the column that hold fewer values than their field's type.
    narrow: Domain,
    /// The parts of the column that would store a text field as a number.
    numerals: Domain,
}

impl SchemaComparer<'_> {
    /// Builds the rule that checks and rewrites one field's values, and plans any widening of its
    /// column. Returns `None` if the sink can take the values as they are.
    pub(super) fn field_rule(
        &mut self,
        FieldMatch {
            field,
            name,
            column,
        }: FieldMatch<'_>,
    ) -> Option<FieldRule> {
        let options = self.options;
        let column = column?;
        let is_key = self
            .table
            .key
            .iter()
            .chain(&options.rules.key)
            .chain(&options.rules.version)
            .any(|key| key == name);
        let mut rule = FieldRule {
            is_key,
            ..FieldRule::new(field, name)
        };
        let has_count = |kind: &Type| kind.contains(&|kind| matches!(kind, Type::Time(_, Some(_))));
        rule.keeps_numeric_times = options.keeps_numeric_times
            && field.kind.as_ref().is_some_and(has_count)
            && column.domain.contains(&Scalar::is_number)
            && !column.domain.contains(&is_time);
        let kind = match &field.kind {
            Some(_) if self.schema.has_only_nulls(&field.name) => return rule.if_needed(),
            Some(kind) if !rule.keeps_numeric_times => kind,
            _ => return rule.if_needed(),
        };

        let key = self.key_types(name, &self.table.key);
        let wanted = self.target.column(name, kind, &key);
        let actual = if wanted.sql == column.sql {
            &wanted.domain
        } else {
            &column.domain
        };
        let target_has_bytes = wanted.domain.contains(&|scalar| scalar == Scalar::Bytes);
        if let Some(part) = swapped_text_and_bytes(kind, &column.domain, target_has_bytes)
            && !options.is_declared(&field.name)
        {
            let (verb, declared) = if *part == Type::Bytes {
                ("decode", "string")
            } else {
                ("encode", "bytes")
            };
            let message = format!(
                "the column {name:?} is {}, and would change the value of a record, whose field \
                 is {kind}. Records hold bytes in base64. Either {verb} the field in a `map` \
                 step, or use its base64 text as it is; in both cases, declare it with \
                 `{declared}` in `types`",
                column.sql
            );
            if options.follows() {
                rule.mismatch = Some(message);
                return Some(rule);
            }
            // The user has made this table, and may want the base64 text.
            self.differences.push(message);
        }
        let location = ColumnLocation {
            outer: Vec::new(),
            path: name.to_owned(),
            key: &key,
        };
        let limits = self.compare_type(kind, column, &location, &mut rule);
        let limit = |domain: Domain| {
            domain
                .contains(&|scalar| scalar != Scalar::Other)
                .then(|| Column::new(name, "", domain))
        };
        if options.follows() {
            rule.narrow = limit(limits.narrow);
        }
        rule.numerals = limit(limits.numerals);
        rule.edit = self.choose_edit(&field.name, kind, actual, &wanted.domain);
        if options.is_declared(&field.name) {
            let is_exact =
                actual.covers(&rule.typed_column.domain) && rule.typed_column.domain.covers(actual);
            rule.is_declared = !is_exact || !self.target.enforces(kind);
            rule.is_required = field.required && !column.not_null;
            rule.allows_server_syntax =
                matches!(actual, Domain::List(_) | Domain::Single(Scalar::Other));
        }
        // An optional field needs a nullable column. JSON fields are exempt, because JSON's `null`
        // can be stored as a document.
        if column.not_null
            && !wanted.not_null
            && !field.required
            && !is_key
            && *kind != Type::Json
            && options.follows()
        {
            rule.drop_not_null_sql = self.plan_nullable(column);
        }
        rule.if_needed()
    }

    /// Plans to drop a column's `NOT NULL` if the sink may do that itself. Otherwise returns the
    /// statement that the user must run when a null arrives.
    fn plan_nullable(&mut self, column: &Column) -> Option<String> {
        let change = nullable(column);
        if self.options.keys.widen && self.target.widens(&change) {
            self.widen.push(change);
            None
        } else {
            Some(self.target.alter(self.table, &change))
        }
    }

    /// Chooses how to rewrite a field's values for a column with the domain `actual`. `wanted` is
    /// the domain of the column that the target would create for the field.
    fn choose_edit(
        &self,
        field: &String,
        kind: &Type,
        actual: &Domain,
        wanted: &Domain,
    ) -> Option<ValueEdit> {
        let is_json = self.options.header.is_none() && !self.target.has_nested_columns();
        match (kind, actual.scalar()?) {
            (Type::Bytes, Scalar::Bytes | Scalar::Text(_))
                if self.schema.details().bits.contains(field) =>
            {
                Some(ValueEdit::ReverseBytes)
            }
            (Type::Boolean, integer) if integer.range().is_some() && actual != wanted => {
                Some(ValueEdit::BooleanToNumber)
            }
            (Type::Uuid, Scalar::UuidText) => Some(ValueEdit::SpellUuid),
            (Type::String, Scalar::Json) if is_json => Some(ValueEdit::TextToDocument),
            (Type::Json, Scalar::Text(_))
                if is_json && actual == wanted && self.options.follows() =>
            {
                Some(match self.target.writes_nested_as_text() {
                    true => ValueEdit::ScalarToText,
                    false => ValueEdit::AllToText,
                })
            }
            (_, Scalar::Text(_)) if is_json && (kind.is_nested() || *kind == Type::Json) => {
                (!self.target.writes_nested_as_text()).then_some(ValueEdit::NestedToText)
            }
            _ => None,
        }
    }

    /// Compares a type with a column, part by part if the target has nested columns. Plans new and
    /// wider parts, and returns the checks for the parts that stay too narrow.
    fn compare_type(
        &mut self,
        kind: &Type,
        column: &Column,
        location: &ColumnLocation<'_>,
        rule: &mut FieldRule,
    ) -> ValueLimits {
        let inside = |name: Option<&str>| ColumnLocation {
            outer: location
                .outer
                .iter()
                .chain([&column.name])
                .cloned()
                .collect(),
            path: name.map_or_else(
                || location.path.clone(),
                |name| format!("{}.{name}", location.path),
            ),
            key: &[],
        };
        match (kind, &column.domain) {
            _ if !self.target.has_nested_columns() => {
                self.compare_whole(kind, column, location, rule)
            }
            (Type::List(item), Domain::List(part)) => self
                .compare_type(item, part, &inside(None), rule)
                .within(Domain::List),
            (Type::Map(value), Domain::Map(part)) => self
                .compare_type(value, part, &inside(None), rule)
                .within(Domain::Map),
            // A map whose keys are not strings arrives as a list of key-value structs.
            (Type::List(pair), Domain::Map(part)) if let Some(value) = value_of_pair(pair) => {
                ValueLimits::of_struct([(
                    "value",
                    self.compare_type(value, part, &inside(Some("value")), rule),
                )])
                .within(Domain::List)
            }
            (Type::Struct(fields), Domain::Struct(parts)) => {
                let names: Vec<_> = fields.iter().map(|(name, _)| name).collect();
                let indexes = Matcher::new(parts.iter().map(|part| &*part.name)).pair(&names);
                let mut all = Vec::new();
                for ((name, kind), at) in fields.iter().zip(indexes) {
                    if let Some(part) = at.and_then(|at| parts.get(at)) {
                        all.push((
                            name.as_str(),
                            self.compare_type(kind, part, &inside(Some(name)), rule),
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
                ValueLimits::of_struct(all)
            }
            _ => self.compare_whole(kind, column, location, rule),
        }
    }

    /// Compares a type with a column that a statement can change only as a whole. If the column is
    /// too narrow, this plans its widening, or returns the checks for its values.
    fn compare_whole(
        &mut self,
        kind: &Type,
        old: &Column,
        location: &ColumnLocation<'_>,
        rule: &mut FieldRule,
    ) -> ValueLimits {
        let wanted = self.target.column(&old.name, kind, location.key);
        let own = Column::of("", kind).domain;
        let is_special = old.domain.contains(&|scalar| scalar == Scalar::Other);
        // Debezium sends MySQL's BOOLEAN as a number at some times, and as a boolean at others.
        let holds_booleans = *kind == Type::Boolean
            && location.outer.is_empty()
            && old.domain.scalar().and_then(Scalar::range).is_some();
        if wanted.sql == old.sql
            || holds_booleans
            || old.domain.covers(&wanted.domain)
            || old.domain.covers(&own)
            || is_special
        {
            return ValueLimits::default();
        }
        let change = Change {
            outer: location.outer.clone(),
            ..retyped(self.target, old, &old.domain.joined(kind), location.key)
        };
        let is_wider = change.new.domain.covers(&old.domain);
        let can_widen = is_wider && self.target.widens(&change);
        if can_widen && self.options.keys.widen {
            self.widen.push(change);
            return ValueLimits::default();
        }
        let widen_hint = if can_widen {
            "set `widen: true`, or "
        } else {
            ""
        };
        let remedy = if self.target.keeps_values(&change) {
            format!(
                "{widen_hint}run: {}",
                self.target.alter(self.table, &change)
            )
        } else {
            self.without_statement(
                "convert the column yourself, because a plain cast could fail or change its values",
            )
        };
        // Schemas carry neither the length of text nor the precision of times. Most tables that
        // users create differ in these, so such a difference gets no warning.
        let is_common_difference = is_wider
            && old
                .domain
                .contains(&|scalar| matches!(scalar, Scalar::Text(_) | Scalar::Time(..)));
        if !is_common_difference && !self.options.rules.round.contains(&location.path) {
            self.differences.push(format!(
                "the column {:?} of {} is {}, and its field is {kind}. The column accepts each \
                 value that it can store unchanged; to change its type, {remedy}",
                location.path,
                self.relation(),
                old.sql
            ));
        }
        rule.remedies.push((
            location.path.clone(),
            format!(
                "is {}, and cannot hold the value of a record, whose field is {kind}; {remedy}",
                old.sql
            ),
        ));
        let holds_all = matches!(old.domain.scalar(), Some(Scalar::Text(None) | Scalar::Json));
        // The source's column has been a float, too. If this column rounded a number of the new
        // type, a later cast could not restore it.
        let was_float = old.domain.scalar() == Some(Scalar::Float)
            && self.options.ddl.create
            && self.options.copies(self.schema)
            && !self.options.is_declared(&rule.field);
        ValueLimits {
            narrow: if holds_all {
                Domain::default()
            } else if was_float {
                Scalar::UnroundedFloat.into()
            } else {
                old.domain.clone()
            },
            numerals: numerals(kind, &old.domain),
        }
    }
}

impl ValueLimits {
    /// Wraps these limits in a list or a map, whichever `outer` constructs.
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

/// Returns a domain that has [`Scalar::Numeral`] wherever a text field fills a numeric column.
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

/// Finds a part of `kind` that is bytes for a text column, or text for a binary column. Records hold
/// bytes in base64, so a sink would store that spelling as text, or would decode real text.
/// `target_has_bytes` is false if the target itself keeps bytes as text.
fn swapped_text_and_bytes<'a>(
    kind: &'a Type,
    domain: &Domain,
    target_has_bytes: bool,
) -> Option<&'a Type> {
    let within = |kind, part: &Column| swapped_text_and_bytes(kind, &part.domain, target_has_bytes);
    match (kind, domain) {
        (Type::Bytes, Domain::Single(Scalar::Text(_))) if target_has_bytes => Some(kind),
        (Type::String, Domain::Single(Scalar::Bytes)) => Some(kind),
        (Type::List(inner), Domain::List(part)) | (Type::Map(inner), Domain::Map(part)) => {
            within(inner, part)
        }
        (Type::Struct(fields), Domain::Struct(parts)) => fields
            .iter()
            .find_map(|(name, inner)| within(inner, parts.iter().find(|part| part.name == *name)?)),
        _ => None,
    }
}

/// Returns the type of `value` if `pair` is a struct of exactly the fields `key` and `value`.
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
