//! The code shared by the sinks that write files to S3. [`Files`] cuts files into parts,
//! [`Requests`] keeps several requests in flight, and a [`Link`] hands those to the host. The S3
//! sink's tests cover this crate.

#![allow(missing_docs, reason = "only the sinks of this workspace use it")]

mod files;
mod limits;
mod link;
mod requests;

pub use files::{File, Files, PendingPart};
pub use limits::{Limits, PARTS_OF_A_FILE, REQUESTS};
pub use link::{Link, Platform, from_s3};
pub use requests::Requests;
