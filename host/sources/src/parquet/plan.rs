//! Derives from a Parquet schema how its columns nest in a JSON row, and which types the row's
//! fields have. Legacy lists and maps follow the compatibility rules of Parquet's specification.

use std::collections::BTreeSet;
use std::ops::Range;

use parquet::basic::{ConvertedType, LogicalType, Repetition, TimeUnit, Type as Stored};
use parquet::schema::types::Type as Element;
use weir_formats::decode::parquet::{Meaning, Unit};
use weir_formats::json;
use weir_formats::types::MAX_DEPTH;
use weir_records::schema::{Column, Schema, Type};

use super::hints::WriterHints;

pub(super) struct RowPlan {
    pub(super) row: PlanNode,
    pub(super) schema: Schema,
    /// How to interpret the stored values of each leaf column.
    pub(super) meanings: Vec<Meaning>,
}

/// One value in a JSON row, which is filled from one leaf column or from several.
pub(super) struct PlanNode {
    pub(super) shape: NodeShape,
    /// The lowest definition level at which this node is not null, or `None` if the node is
    /// required.
    pub(super) defined_at: Option<i16>,
    /// The indexes of the leaf columns below this node. The range is never empty.
    pub(super) columns: Range<usize>,
    kind: Type,
    /// Whether the file does not know the type, because all values or list items are null.
    has_only_nulls: bool,
}

pub(super) enum NodeShape {
    Value,
    /// A struct. Each field comes with the JSON text that precedes its value, which includes its
    /// name.
    Struct(Vec<(Vec<u8>, PlanNode)>),
    List(Levels, Box<PlanNode>),
    /// A map, with the nodes of its key and its value.
    Map(Levels, Box<[PlanNode; 2]>),
}

/// The levels of a list or a map. The definition level says that it has an item, and the repetition
/// level says that another item follows.
#[derive(Clone, Copy, Default)]
pub(super) struct Levels {
    pub(super) definition: i16,
    pub(super) repetition: i16,
    /// The number of enclosing lists, maps and structs.
    depth: usize,
}

/// The leaf columns that have been planned so far.
struct Leaves<'a> {
    meanings: Vec<Meaning>,
    hints: &'a WriterHints,
}

impl RowPlan {
    pub(super) fn of(root: &Element, hints: &WriterHints) -> Result<Self, String> {
        let mut leaves = Leaves {
            meanings: Vec::new(),
            hints,
        };
        let row = fields(root, Levels::default(), &mut leaves)?;
        let NodeShape::Struct(nodes) = &row.shape else {
            return Err("it has no columns".to_owned());
        };
        let column = |(field, (_, node)): (&std::sync::Arc<Element>, &(_, PlanNode))| Column {
            // A JSON column is never required, because its document can be `null`.
            required: node.defined_at.is_none() && node.kind != Type::Json,
            ..Column::new(field.name(), node.kind.clone())
        };
        let columns = || root.get_fields().iter().zip(nodes);
        let only_nulls = columns()
            .filter(|(_, (_, node))| node.has_only_nulls)
            .map(|(field, _)| field.name().to_owned());
        let schema = Schema::from_iter(columns().map(column));
        Ok(Self {
            schema: schema.with_only_nulls(only_nulls.collect()),
            row,
            meanings: leaves.meanings,
        })
    }
}

/// Plans one field of a group, according to its repetition. A repeated field outside a list is a
/// list itself.
fn field(element: &Element, around: Levels, leaves: &mut Leaves<'_>) -> Result<PlanNode, String> {
    match element.get_basic_info().repetition() {
        Repetition::REQUIRED => content(element, around, leaves),
        Repetition::OPTIONAL => {
            let definition = around.definition + 1;
            Ok(PlanNode {
                defined_at: Some(definition),
                ..content(
                    element,
                    Levels {
                        definition,
                        ..around
                    },
                    leaves,
                )?
            })
        }
        Repetition::REPEATED => Ok(list(around, content(element, around.repeated(), leaves)?)),
    }
}

/// Plans the value of a schema element, and ignores whether the element itself is optional or
/// repeated.
fn content(element: &Element, around: Levels, leaves: &mut Leaves<'_>) -> Result<PlanNode, String> {
    let info = element.get_basic_info();
    let first = leaves.meanings.len();
    if element.is_primitive() {
        let meaning = leaves
            .hints
            .refine(first, element.get_physical_type(), meaning(element));
        leaves.meanings.push(meaning);
        return Ok(PlanNode {
            shape: NodeShape::Value,
            defined_at: None,
            columns: first..first + 1,
            kind: meaning.kind(plain_kind(element)),
            has_only_nulls: info.logical_type_ref() == Some(&LogicalType::Unknown),
        });
    }
    if matches!(info.logical_type_ref(), Some(LogicalType::Variant(_))) {
        return Err(format!(
            "the column `{}` is a VARIANT; write it as JSON",
            element.name()
        ));
    }
    let is_list = info.converted_type() == ConvertedType::LIST;
    let is_map = matches!(
        info.converted_type(),
        ConvertedType::MAP | ConvertedType::MAP_KEY_VALUE
    );
    let repeated = match element.get_fields() {
        [only] if (is_list || is_map) && is_repeated(only) => only,
        _ => {
            return fields(
                element,
                Levels {
                    depth: around.depth + 1,
                    ..around
                },
                leaves,
            );
        }
    };
    let is_item = is_list
        && (repeated.name() == "array" || repeated.name() == format!("{}_tuple", element.name()));
    let inside = around.repeated();
    match if repeated.is_group() {
        repeated.get_fields()
    } else {
        &[]
    } {
        [key, value] if is_map && key.is_primitive() && !is_repeated(key) => {
            let pair = [field(key, inside, leaves)?, field(value, inside, leaves)?];
            let kind = inside.nest(Type::Map(pair[1].kind.clone().into()));
            Ok(PlanNode {
                shape: NodeShape::Map(inside, pair.into()),
                defined_at: None,
                columns: first..leaves.meanings.len(),
                kind,
                has_only_nulls: false,
            })
        }
        [item] if !is_item && !is_repeated(item) => Ok(list(around, field(item, inside, leaves)?)),
        _ => Ok(list(around, content(repeated, inside, leaves)?)),
    }
}

fn list(around: Levels, item: PlanNode) -> PlanNode {
    let inside = around.repeated();
    let columns = item.columns.clone();
    PlanNode {
        kind: inside.nest(Type::List(item.kind.clone().into())),
        has_only_nulls: item.has_only_nulls,
        shape: NodeShape::List(inside, item.into()),
        defined_at: None,
        columns,
    }
}

fn fields(group: &Element, inside: Levels, leaves: &mut Leaves<'_>) -> Result<PlanNode, String> {
    let first = leaves.meanings.len();
    let mut names = BTreeSet::new();
    let mut nodes = Vec::new();
    let mut kinds = Vec::new();
    for element in group.get_fields() {
        if !names.insert(element.name()) {
            return Err(format!("two columns have the name `{}`", element.name()));
        }
        let mut before = if nodes.is_empty() {
            b"{".to_vec()
        } else {
            Vec::new()
        };
        let node = field(element, inside, leaves)?;
        json::write_name(element.name(), &mut before);
        kinds.push((element.name().to_owned(), node.kind.clone()));
        nodes.push((before, node));
    }
    if nodes.is_empty() {
        return Err(format!("`{}` has no columns", group.name()));
    }
    Ok(PlanNode {
        shape: NodeShape::Struct(nodes),
        defined_at: None,
        columns: first..leaves.meanings.len(),
        kind: inside.nest(Type::Struct(kinds)),
        has_only_nulls: false,
    })
}

impl Levels {
    fn repeated(self) -> Self {
        Self {
            definition: self.definition + 1,
            repetition: self.repetition + 1,
            depth: self.depth + 1,
        }
    }

    fn nest(self, kind: Type) -> Type {
        if self.depth > MAX_DEPTH {
            Type::Json
        } else {
            kind
        }
    }
}

fn is_repeated(element: &Element) -> bool {
    element.get_basic_info().repetition() == Repetition::REPEATED
}

pub(super) fn is_half_float(element: &Element) -> bool {
    element.get_basic_info().logical_type_ref() == Some(&LogicalType::Float16)
}

fn plain_kind(element: &Element) -> Type {
    match element.get_physical_type() {
        // A leaf of the logical type `Unknown` has only nulls. Inside a struct, it needs some type.
        _ if element.get_basic_info().logical_type_ref() == Some(&LogicalType::Unknown) => {
            Type::String
        }
        _ if is_half_float(element) => Type::Float,
        Stored::BOOLEAN => Type::Boolean,
        Stored::INT32 => Type::Int,
        Stored::INT64 => Type::Long,
        Stored::INT96 => Type::time(weir_records::schema::Clock::Utc),
        Stored::FLOAT => Type::Float,
        Stored::DOUBLE => Type::Double,
        Stored::BYTE_ARRAY | Stored::FIXED_LEN_BYTE_ARRAY => Type::Bytes,
    }
}

/// How to interpret the stored values of a leaf column. Most cases check the converted type, which
/// the `parquet` crate derives from the logical type where an equivalent exists.
fn meaning(element: &Element) -> Meaning {
    let unit = |unit: &TimeUnit| match unit {
        TimeUnit::MILLIS => Unit::Milli,
        TimeUnit::MICROS => Unit::Micro,
        TimeUnit::NANOS => Unit::Nano,
    };
    let info = element.get_basic_info();
    match (info.logical_type_ref(), info.converted_type()) {
        (Some(LogicalType::Timestamp(time)), _) if time.is_adjusted_to_u_t_c => {
            Meaning::Instant(unit(&time.unit))
        }
        (Some(LogicalType::Timestamp(time)), _) => Meaning::Local(unit(&time.unit)),
        (Some(LogicalType::Time(time)), _) => Meaning::Time(unit(&time.unit)),
        (Some(LogicalType::Uuid), _) => Meaning::Uuid,
        (_, ConvertedType::UTF8 | ConvertedType::ENUM) => Meaning::Text,
        (_, ConvertedType::JSON) => Meaning::Document,
        (_, ConvertedType::DECIMAL) => {
            Meaning::Decimal(element.get_precision(), element.get_scale().max(0))
        }
        (_, ConvertedType::DATE) => Meaning::Date,
        (_, ConvertedType::TIME_MILLIS) => Meaning::Time(Unit::Milli),
        (_, ConvertedType::TIME_MICROS) => Meaning::Time(Unit::Micro),
        (_, ConvertedType::TIMESTAMP_MILLIS) => Meaning::Instant(Unit::Milli),
        (_, ConvertedType::TIMESTAMP_MICROS) => Meaning::Instant(Unit::Micro),
        (_, ConvertedType::UINT_32 | ConvertedType::UINT_64) => Meaning::Unsigned,
        (_, ConvertedType::INTERVAL) => Meaning::Interval,
        _ => Meaning::Plain,
    }
}
