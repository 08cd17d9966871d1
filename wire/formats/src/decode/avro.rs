//! Reads Avro's binary encoding straight into JSON, by the Avro specification 1.12. Debezium marks
//! its types only with the attribute `connect.name`, which the Avro crates drop from a schema.

mod columns;
mod parse;
mod read;

use std::ops::Range;

use super::temporal::Temporal;
use super::{Bytes, Choices, Remark};
use read::Reader;

/// How many records, arrays and maps may lie inside each other.
pub const MAX_DEPTH: usize = 100;
/// How many fields and items of one record may take no bytes, as `null` does outside a union.
pub const MAX_EMPTY_VALUES: usize = 65_536;

pub(super) const NO_RECORD: &str = "its Avro schema is not a record";

/// The schema that a record was written with.
#[derive(Debug)]
pub struct Schema {
    pub(super) id: u64,
    root: Node,
    /// The named types. They may refer to each other, and to themselves.
    named: Vec<Node>,
    /// Their full names.
    names: Vec<String>,
    branch_field: Option<String>,
}

#[derive(Debug)]
enum Node {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    String(Box<crate::types::Type>),
    /// A string that holds JSON.
    Document,
    Temporal(Temporal),
    /// With their size, if it is fixed.
    Bytes(Option<usize>, Meaning),
    /// A scale, and then the bytes of a decimal.
    VariableDecimal,
    /// Each symbol as a JSON string.
    Enum(Vec<Vec<u8>>),
    Array(Box<Node>),
    Map(Box<Node>),
    Union(Vec<Node>),
    Record(Vec<Field>),
    /// An index in [`Schema::named`].
    Named(usize),
    /// The same for a record that begins with this JSON, which says its name.
    Branch(usize, Box<[u8]>),
}

/// What bytes stand for.
#[derive(Clone, Copy, Debug)]
enum Meaning {
    Plain(Bytes),
    /// With its scale, and its precision if it has one.
    Decimal(i64, Option<u16>),
    /// The bytes of a decimal, and then a scale.
    BigDecimal,
    Uuid,
    Duration,
}

#[derive(Debug)]
struct Field {
    name: String,
    /// The JSON before its value: the comma, the name and the colon.
    label: Vec<u8>,
    node: Node,
    /// The default, as the schema writes it. `None` if there is none, or if it is null.
    default: Option<serde_json::Value>,
    remark: Option<Remark>,
}

impl Schema {
    /// Parses a schema. It may use the named types of `references`, each of which may use those
    /// before it.
    pub fn parse(text: &str, references: &[String]) -> Result<Self, String> {
        Self::parse_with(text, references, Bytes::default())
    }

    /// The same, with other choices.
    pub fn parse_with(
        text: &str,
        references: &[String],
        choices: impl Into<Choices>,
    ) -> Result<Self, String> {
        parse::schema(text, references, choices.into())
    }

    pub(super) fn record_name(&self, bytes: &[u8]) -> Option<&str> {
        let node = if let Node::Union(branches) = &self.root {
            read::branch(bytes, branches)?
        } else {
            &self.root
        };
        let (Node::Named(index) | Node::Branch(index, _)) = node else {
            return None;
        };
        self.names.get(*index).map(String::as_str)
    }

    pub(super) fn is_union(&self) -> bool {
        matches!(self.root, Node::Union(_))
    }

    /// The fields that hold lists, in the record under this field of the root.
    pub(super) fn lists_in(&self, name: &str) -> Vec<&str> {
        self.fields(Some(name))
            .iter()
            .filter(|field| matches!(self.bare(&field.node), Node::Array(_)))
            .map(|field| field.name.as_str())
            .collect()
    }

    fn fields(&self, inside: Option<&str>) -> &[Field] {
        let fields = |node| {
            if let Node::Record(fields) = self.bare(node) {
                fields.as_slice()
            } else {
                &[]
            }
        };
        let outer = fields(&self.root);
        inside.map_or(outer, |name| {
            outer
                .iter()
                .find(|field| field.name == name)
                .map_or(&[], |field| fields(&field.node))
        })
    }

    /// The type behind a name, and behind a union with null.
    fn bare<'a>(&'a self, node: &'a Node) -> &'a Node {
        match node {
            Node::Named(index) | Node::Branch(index, _) => self.named.get(*index).unwrap_or(node),
            Node::Union(branches) => match branches.as_slice() {
                [Node::Null, only] | [only, Node::Null] | [only] => self.bare(only),
                _ => node,
            },
            _ => node,
        }
    }

    pub(super) fn write(&self, bytes: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        // A registry's serializers write no length before a value that is only bytes.
        if let Node::Bytes(None, Meaning::Plain(spelling)) = self.root {
            spelling.write(bytes, out);
            return Ok(());
        }
        Reader::read_all(self, bytes, out, |reader| reader.value(&self.root))
    }

    /// Appends the values of a record's fields, and reports the name and the place of each. Returns
    /// whether each object among these values is [compact](crate::decode::changes::Envelope).
    pub(super) fn write_fields(
        &self,
        bytes: &[u8],
        out: &mut Vec<u8>,
        found: impl FnMut(&str, Range<usize>),
    ) -> Result<bool, String> {
        let Node::Record(fields) = self.bare(&self.root) else {
            return Err(NO_RECORD.to_owned());
        };
        Reader::read_all(self, bytes, out, |reader| {
            reader.each_field(&self.root, fields, found)
        })
    }
}
