//! Turns batches of records into the body and the headers of a load, without any request to Doris.
//! Begin with `plan`, which chooses between passing records through and encoding each value.

mod csv;
mod encoder;
mod flat;
pub(crate) mod gzip;
pub(crate) mod headers;
mod names;
mod nested;
mod objects;
pub(crate) mod plan;
mod record_reader;
pub(crate) mod rows;
mod scalar;
mod skip;
mod swar;
mod time;
mod value;
mod vector;
mod zone;
