//! Writes a stored value as the JSON from which a sink stores that value in a column of its copy.

use data_encoding::{BASE64, HEXUPPER};
use weir_contract::schema::Type;
use weir_formats::{Value, json};
use weir_table::bytes;
use weir_table::model::boolean;

use super::form::Form;

/// A field of the records that fill one column of the copy.
#[derive(Clone)]
pub(super) struct Field {
    pub(super) name: String,
    /// The type of the copy's column.
    pub(super) kind: Option<Type>,
    /// Whether the pipeline's records have bytes as hexadecimal text, and not in base64.
    pub(super) has_hex: bool,
}

impl Field {
    /// Appends the field to a JSON object. `form` is that of the column from which `value` comes.
    pub(super) fn write(&self, form: &Form, value: Option<&[u8]>, out: &mut Vec<u8>) {
        json::write_name(&self.name, out);
        self.write_value(form, self.kind.as_ref(), value, out);
    }

    fn write_value(
        &self,
        form: &Form,
        kind: Option<&Type>,
        value: Option<&[u8]>,
        out: &mut Vec<u8>,
    ) {
        let Some(value) = value.filter(|text| !form.counts_as_null(text)) else {
            return out.extend_from_slice(b"null");
        };
        let text = String::from_utf8_lossy(value);
        let text = self
            .respell(form, kind, &text)
            .unwrap_or_else(|| text.into_owned());
        let is_json = || json::check(text.as_bytes(), json::Depth::Any).is_ok();
        match (form, kind) {
            (Form::List(item), _) if let Ok(items) = json::items(value) => {
                let inner = if let Some(Type::List(inner)) = kind {
                    Some(&**inner)
                } else {
                    None
                };
                let mut list = vec![b'['];
                for written in items {
                    list.extend((list.len() > 1).then_some(b','));
                    match json::value(written) {
                        Some(Value::Text(text)) if !matches!(**item, Form::Json) => {
                            self.write_value(item, inner, Some(text.as_bytes()), &mut list);
                        }
                        _ => list.extend_from_slice(written.as_bytes()),
                    }
                }
                list.push(b']');
                match kind {
                    Some(Type::String) => json::write_text(&String::from_utf8_lossy(&list), out),
                    _ => out.append(&mut list),
                }
            }
            (
                _,
                Some(Type::Boolean | Type::AnyDecimal | Type::Float | Type::Double | Type::Json),
            ) if is_json() => {
                // In JSON, a line break can only be white space.
                out.extend(text.bytes().map(|byte| {
                    if matches!(byte, b'\n' | b'\r') {
                        b' '
                    } else {
                        byte
                    }
                }));
            }
            _ => json::write_text(&text, out),
        }
    }

    /// The text that the pipeline's records have for a value, if that differs from the stored text.
    fn respell(&self, form: &Form, kind: Option<&Type>, text: &str) -> Option<String> {
        let is_word = !text.starts_with(|first: char| first.is_ascii_digit());
        Some(match (form, kind) {
            (Form::Number(_), Some(Type::Boolean)) => boolean(text.as_bytes())?.to_string(),
            (Form::Number(_), Some(Type::String)) if is_word => {
                boolean(text.as_bytes())?.to_string()
            }
            (Form::Number(_), _) if is_word => u8::from(boolean(text.as_bytes())?).to_string(),
            (Form::Float, _) => {
                let float = Some(text.parse::<f64>().ok()? as f32).filter(|it| it.is_finite());
                format!("{:?}", float?)
            }
            (Form::Hex, _) => {
                let bytes = bytes::from_hex(text.trim_start_matches("\\x").as_bytes())?;
                if self.has_hex { HEXUPPER } else { BASE64 }.encode(&bytes)
            }
            (Form::Timestamp(..), _) if !is_word => {
                let time = text.replacen(' ', "T", 1);
                time.strip_suffix("+00")
                    .map(|it| format!("{it}Z"))
                    .unwrap_or(time)
            }
            _ => return None,
        })
    }
}
