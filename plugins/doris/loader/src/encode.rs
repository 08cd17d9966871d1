//! Turns batches of records into the body and the headers of a load, without any request to Doris.
//! Begin with `plan`, which chooses between passing records through and encoding each value.

mod csv;
mod encoder;
pub(crate) mod gzip;
pub(crate) mod headers;
mod mapping;
pub(crate) mod plan;
pub(crate) mod rows;
mod scalar;
mod swar;
mod time;
mod value;
mod zone;
