//! Parses Debezium's geometry values: JSON objects with the fields `wkb`, in the OGC's well-known
//! binary format, and `srid`.

use serde::Deserialize;

use weir_table::bytes;

/// A spatial value, such as a point or a polygon.
pub struct Geometry {
    /// The value in well-known binary (WKB).
    pub wkb: Vec<u8>,
    /// The id of the value's spatial reference system, or 0 if it has none.
    pub srid: u32,
}

impl Geometry {
    /// Parses a JSON object with `wkb`, in base64 or hexadecimal, and an optional `srid`. Returns
    /// `None` for any other JSON.
    pub fn of(json: &str) -> Option<Self> {
        #[derive(Deserialize)]
        struct RawGeometry {
            wkb: String,
            srid: Option<u32>,
        }
        let RawGeometry { wkb, srid } = serde_json::from_str(json).ok()?;
        // The first byte of WKB is 0 or 1, so hexadecimal begins with `0`, and base64 with `A`.
        let decode = if wkb.starts_with('0') {
            bytes::from_hex
        } else {
            bytes::from_base64
        };
        Some(Self {
            wkb: decode(wkb.as_bytes())?,
            srid: srid.unwrap_or_default(),
        })
    }

    /// Returns the coordinates of a point, a line, or a polygon without holes. Returns `None` for
    /// other shapes, and for big-endian WKB.
    pub fn points(&self) -> Option<Vec<[f64; 2]>> {
        let numbers = match self.wkb.as_slice() {
            [1, 1, 0, 0, 0, rest @ ..]
            | [1, 2, 0, 0, 0, _, _, _, _, rest @ ..]
            | [1, 3, 0, 0, 0, 1, 0, 0, 0, _, _, _, _, rest @ ..] => rest,
            _ => return None,
        };
        let points = numbers.as_chunks::<8>().0.as_chunks::<2>().0;
        numbers.len().is_multiple_of(16).then(|| {
            points
                .iter()
                .map(|point| point.map(f64::from_le_bytes))
                .collect()
        })
    }
}
