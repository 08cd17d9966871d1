//! Reads the keys `types`, `deletes` and `version` in the file of `weir verify`.

use bytes::Bytes;
use weir_formats::json;
use weir_records::Format;
use weir_records::schema::Type;

use super::TableConfig;
use crate::codes;
use crate::draft::{Draft, under};

/// Reads the description of typed records. Returns `None` if the file has no `types`, or if
/// `deletes` or `version` has an error.
pub(super) fn read(draft: &mut Draft, format: Format, samples: &[Bytes]) -> Option<TableConfig> {
    let types = draft.types(&[]);
    let key: Vec<_> = types
        .columns()
        .iter()
        .filter(|column| column.key)
        .filter_map(|column| column.kind.as_ref())
        .collect();
    // Refuses a top-level key, but only if the file has it.
    let mut refuse = |key: &str, message: &str, help: &str| {
        if draft.has(&[], key) {
            draft.add_error(&under(&[], key), codes::CONFIG_BAD_VALUE, message, help);
        }
    };
    if key.is_empty() {
        for name in ["deletes", "version"] {
            refuse(
                name,
                "this option applies only to changes of a table, but `types` has no primary key",
                "mark a field as the primary key, as in `types: { id: long key }`",
            );
        }
    }
    if types.columns().is_empty() {
        return None;
    }
    if matches!(format, Format::Lines | Format::Opaque)
        || (format == Format::Csv && !key.is_empty())
    {
        refuse(
            "types",
            "records of this format cannot have these types",
            "write `format: json` under `input`; CSV supports `types` only without a primary key",
        );
    } else if format == Format::Json && samples.iter().any(|sample| json::members(sample).is_err())
    {
        refuse(
            "input",
            "with `types`, each record must be a JSON object",
            "write objects, or remove the records",
        );
    } else if !key.is_empty() && !key.iter().any(|kind| tells_rows_apart(kind)) {
        refuse(
            "types",
            "this primary key has too few possible values for the suite",
            "include a field of type `int`, `long`, `string` or `uuid` in the primary key",
        );
    }
    let has_deletes = draft.value_or(&[], "deletes", !key.is_empty())?;
    Some(TableConfig {
        has_deletes,
        version: draft.value_or(&[], "version", None)?,
        types,
    })
}

/// Whether a key column of this type has room for 2^31 distinct values. `weir verify` derives each
/// row's key from the row's number, and needs the keys to differ.
fn tells_rows_apart(kind: &Type) -> bool {
    match kind {
        Type::Int
        | Type::Long
        | Type::AnyDecimal
        | Type::String
        | Type::Bytes
        | Type::HexBytes
        | Type::Uuid => true,
        Type::Decimal(digits, scale) => digits - scale >= 10,
        _ => false,
    }
}
