//! The part of Avro's container files that manifests and their lists use. Fields go by their ids, as in Iceberg.
//! `apache-avro` would add 18 crates for these two schemas.

use std::collections::BTreeMap;
use std::io::Read;

use serde_json::{Value, json};

const MAGIC: &[u8] = b"Obj\x01";
/// No reader splits these files, so the marker need not be random.
const SYNC: &[u8; 16] = b"\xffweir\0iceberg\0\x01\xfe";
const MAX_BLOCK_BYTES: usize = 64 << 20;

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Datum {
    Null,
    /// Also an int or a boolean.
    Long(i64),
    /// Also a string, a float or a fixed value.
    Bytes(Vec<u8>),
    List(Vec<Datum>),
    Record(Vec<(i32, Datum)>),
}

impl Datum {
    pub(crate) fn count(count: u64) -> Self {
        Self::Long(count.cast_signed())
    }

    /// A missing field is null.
    pub(crate) fn get(&self, id: i32) -> &Self {
        let Self::Record(fields) = self else { return &Self::Null };
        fields.iter().rfind(|(own, _)| *own == id).map_or(&Self::Null, |(_, value)| value)
    }

    /// Sets a field that is null.
    pub(crate) fn fill(&mut self, id: i32, value: i64) {
        if *self.get(id) == Self::Null
            && let Self::Record(fields) = self
        {
            fields.push((id, Self::Long(value)));
        }
    }

    pub(crate) fn long(&self) -> Option<i64> {
        if let Self::Long(long) = self { Some(*long) } else { None }
    }

    pub(crate) fn text(&self) -> Option<&str> {
        if let Self::Bytes(bytes) = self { str::from_utf8(bytes).ok() } else { None }
    }
}

pub(crate) fn record(name: &str, fields: impl IntoIterator<Item = Value>) -> Value {
    json!({ "type": "record", "name": name, "fields": Value::from_iter(fields) })
}

pub(crate) fn field(id: i32, name: &str, kind: impl Into<Value>) -> Value {
    json!({ "name": name, "type": kind.into(), "field-id": id })
}

pub(crate) fn optional(id: i32, name: &str, kind: impl Into<Value>) -> Value {
    json!({ "name": name, "type": ["null", kind.into()], "default": null, "field-id": id })
}

enum Schema {
    Null,
    Boolean,
    Long,
    Bytes,
    Fixed(usize),
    List(Box<Schema>),
    Union(Vec<Schema>),
    Record(Vec<(i32, Schema)>),
}

impl Schema {
    fn of(json: &Value) -> Option<Self> {
        if let Value::Array(branches) = json {
            return branches.iter().map(Self::of).collect::<Option<_>>().map(Self::Union);
        }
        let field = |field: &Value| Some((field["field-id"].as_i64()?.try_into().ok()?, Self::of(&field["type"])?));
        Some(match json.get("type").unwrap_or(json).as_str()? {
            "null" => Self::Null,
            "boolean" => Self::Boolean,
            "int" | "long" => Self::Long,
            "bytes" | "string" => Self::Bytes,
            "float" => Self::Fixed(4),
            "double" => Self::Fixed(8),
            "fixed" => Self::Fixed(json["size"].as_u64()?.try_into().ok()?),
            "array" => Self::List(Self::of(&json["items"])?.into()),
            "record" => Self::Record(json["fields"].as_array()?.iter().map(field).collect::<Option<_>>()?),
            _ => return None,
        })
    }

    fn read(&self, input: &mut &[u8]) -> Option<Datum> {
        Some(match self {
            Self::Null => Datum::Null,
            Self::Boolean => Datum::Long((*input.split_off_first()?).into()),
            Self::Long => Datum::Long(read_long(input)?),
            Self::Bytes => Datum::Bytes(read_bytes(input)?.to_vec()),
            Self::Fixed(size) => Datum::Bytes(input.split_off(..*size)?.to_vec()),
            Self::List(item) => Datum::List(read_items(input, |input| item.read(input))?),
            Self::Union(branches) => branches.get(usize::try_from(read_long(input)?).ok()?)?.read(input)?,
            Self::Record(fields) => Datum::Record(fields.iter().map(|(id, kind)| Some((*id, kind.read(input)?))).collect::<Option<_>>()?),
        })
    }

    fn write(&self, datum: &Datum, out: &mut Vec<u8>) -> Option<()> {
        match (self, datum) {
            (Self::Null, Datum::Null) => {}
            (Self::Boolean, Datum::Long(bit)) => out.push(*bit as u8),
            (Self::Long, Datum::Long(long)) => write_long(*long, out),
            (Self::Bytes, Datum::Bytes(bytes)) => write_bytes(bytes, out),
            (Self::Fixed(size), Datum::Bytes(bytes)) if bytes.len() == *size => out.extend(bytes),
            (Self::List(kind), Datum::List(items)) => {
                write_long(items.len() as i64, out);
                items.iter().try_for_each(|item| kind.write(item, out))?;
                out.extend((!items.is_empty()).then_some(0));
            }
            (Self::Union(branches), _) => {
                let (index, branch) =
                    (0..).zip(branches).find(|(_, branch)| matches!(branch, Self::Null) == matches!(datum, Datum::Null))?;
                write_long(index, out);
                branch.write(datum, out)?;
            }
            (Self::Record(fields), Datum::Record(_)) => fields.iter().try_for_each(|(id, kind)| kind.write(datum.get(*id), out))?,
            _ => return None,
        }
        Some(())
    }
}

/// A file of one block. `None` means that a record does not fit its schema.
pub(crate) struct Writer {
    json: Value,
    schema: Schema,
    block: Vec<u8>,
    pub(crate) count: i64,
}

impl Writer {
    pub(crate) fn new(json: Value) -> Option<Self> {
        Some(Self { schema: Schema::of(&json)?, json, block: Vec::new(), count: 0 })
    }

    pub(crate) fn add(&mut self, record: &Datum) -> Option<()> {
        self.count += 1;
        self.schema.write(record, &mut self.block)
    }

    pub(crate) fn finish(self, header: &[(&str, String)]) -> Option<Vec<u8>> {
        let mut packed = Vec::new();
        flate2::read::DeflateEncoder::new(&*self.block, flate2::Compression::fast()).read_to_end(&mut packed).ok()?;
        Some(self.wrap(header, "deflate", &packed))
    }

    fn wrap(&self, header: &[(&str, String)], codec: &str, packed: &[u8]) -> Vec<u8> {
        let (mut out, header) =
            (MAGIC.to_vec(), [header, &[("avro.schema", self.json.to_string()), ("avro.codec", codec.into())]].concat());
        write_long(header.len() as i64, &mut out);
        header.iter().flat_map(|(key, value)| [*key, value]).for_each(|text| write_bytes(text.as_bytes(), &mut out));
        out.push(0);
        out.extend(SYNC);
        if self.count > 0 {
            write_long(self.count, &mut out);
            write_bytes(packed, &mut out);
            out.extend(SYNC);
        }
        out
    }
}

/// Hands on each record, and returns the header. `None` if the file is damaged.
pub(crate) fn read(file: &[u8], mut take: impl FnMut(Datum) -> Option<()>) -> Option<BTreeMap<&str, &[u8]>> {
    let input = &mut file.strip_prefix(MAGIC)?;
    let header = BTreeMap::from_iter(read_items(input, |input| str::from_utf8(read_bytes(input)?).ok().zip(read_bytes(input)))?);
    let (schema, sync) = (Schema::of(&serde_json::from_slice(header.get("avro.schema")?).ok()?)?, input.split_off(..SYNC.len())?);
    while !input.is_empty() {
        let (count, block) = (read_long(input)?, unpack(header.get("avro.codec").copied().unwrap_or(b"null"), read_bytes(input)?)?);
        let mut rest = Some(block.as_slice()).filter(|block| count <= block.len() as i64)?;
        (0..count).try_for_each(|_| take(schema.read(&mut rest)?))?;
        *input = input.strip_prefix(sync).filter(|_| rest.is_empty())?;
    }
    Some(header)
}

fn unpack(codec: &[u8], mut packed: &[u8]) -> Option<Vec<u8>> {
    let mut block = Vec::new();
    let mut add = |reader: &mut dyn Read| reader.take((MAX_BLOCK_BYTES - block.len()) as u64).read_to_end(&mut block).ok().map(drop);
    match codec {
        b"null" => add(&mut packed)?,
        b"deflate" => add(&mut flate2::read::DeflateDecoder::new(packed))?,
        b"zstandard" => {
            while !packed.is_empty() {
                add(&mut ruzstd::decoding::StreamingDecoder::new(&mut packed).ok()?)?;
            }
        }
        // A checksum follows.
        b"snappy" if snap::raw::decompress_len(packed).ok()? <= MAX_BLOCK_BYTES => {
            return snap::raw::Decoder::new().decompress_vec(packed.split_last_chunk::<4>()?.0).ok();
        }
        _ => return None,
    }
    Some(block)
}

fn read_items<'a, T>(input: &mut &'a [u8], item: impl Fn(&mut &'a [u8]) -> Option<T>) -> Option<Vec<T>> {
    let mut items = Vec::new();
    loop {
        let count = read_long(input).filter(|count| count.unsigned_abs() <= input.len() as u64)?;
        match count {
            0 => return Some(items),
            // The block's size follows.
            ..0 => _ = read_long(input)?,
            1.. => {}
        }
        (0..count.unsigned_abs()).try_for_each(|_| item(input).map(|item| items.push(item)))?;
    }
}

fn read_bytes<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length: usize = read_long(input)?.try_into().ok()?;
    input.split_off(..length)
}

fn read_long(input: &mut &[u8]) -> Option<i64> {
    let last = input.iter().take(10).position(|byte| *byte < 0x80)?;
    let bits = input.split_off(..=last)?.iter().rfold(0, |bits: u64, byte| bits << 7 | u64::from(byte & 0x7f));
    Some((bits >> 1).cast_signed() ^ -(bits & 1).cast_signed())
}

fn write_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    write_long(bytes.len() as i64, out);
    out.extend(bytes);
}

fn write_long(long: i64, out: &mut Vec<u8>) {
    let mut bits = (long << 1 ^ long >> 63).cast_unsigned();
    while bits >= 0x80 {
        out.push(bits as u8 | 0x80);
        bits >>= 7;
    }
    out.push(bits as u8);
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests")]

    use super::*;

    #[test]
    fn each_codec_is_read_and_a_file_that_ends_inside_a_block_is_not() {
        let mut writer = Writer::new(record("r", [optional(1, "a", "long")])).unwrap();
        let records = [Datum::Long(i64::MIN), Datum::Null, Datum::Long(i64::MAX)].map(|value| Datum::Record(vec![(1, value)]));
        records.iter().for_each(|record| writer.add(record).unwrap());
        let snappy = [snap::raw::Encoder::new().compress_vec(&writer.block).unwrap(), vec![0; 4]].concat();
        let zstd = weir_sdk::files::Compression::Zstd.apply(writer.block.clone()).unwrap();
        let others =
            [("null", &writer.block), ("snappy", &snappy), ("zstandard", &zstd)].map(|(codec, packed)| writer.wrap(&[], codec, packed));
        for file in others.into_iter().chain(writer.finish(&[])) {
            let mut left = records.iter();
            assert!(read(&file, |record| (left.next() == Some(&record)).then_some(())).is_some() && left.len() == 0);
            assert_eq!((0..file.len()).filter(|end| read(&file[..*end], |_| Some(())).is_some()).count(), 1, "only the header is a file");
        }
    }
}
