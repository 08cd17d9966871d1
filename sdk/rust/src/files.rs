//! Building blocks for sinks that write records into files or objects.
//!
//! A sink flattens [`Keys`] into its configuration, and validates them to get [`Settings`]. In each
//! transaction, a [`Writer`] turns batches into [`Piece`]s, which are the consecutive chunks of
//! each file. The sink only has to store the pieces under the [`name()`] of their file. With the
//! feature `parquet`, the files can be Parquet.
//!
//! ```
//! use weir_sdk::files::{self, Keys, Template, Writer};
//! use weir_sdk::{Batch, Format, Input};
//!
//! let keys: Keys = weir_sdk::config::parse(r#"{"compression": "gzip"}"#)?;
//! let settings = keys.check(Template::parse("shop={shop}/orders")?)?;
//! let input = Input { format: Format::Json, columns: Vec::new() };
//!
//! let mut writer = Writer::new(&settings, &input)?;
//! let rejections = writer.write(Batch { count: 1, bytes: b"{\"shop\":7}\n", ends: &[11], ..Batch::EMPTY }, 0)?;
//! writer.end_all()?;
//! for piece in writer.take_pieces() {
//!     let name = files::name(&piece.stem, "label", Some(piece.number), &settings.extension(input.format));
//!     assert_eq!(name, "shop=7/orders-label.00000.jsonl.gz");
//! }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! The writer's components also work alone. [`lines`] turns batches into text, and [`Compression`]
//! compresses it. A [`Router`] fills a [`Template`] with a record's date and fields. The result is
//! the record's *stem*: the path prefix of its file.
//!
//! | module | task |
//! | --- | --- |
//! | `keys`, `settings` | define and validate the configuration keys |
//! | `template`, `router`, `name` | choose the file for a record, and the name for a file |
//! | `writer`, `series` | buffer the records of each file, and hand out its bytes in pieces |
//! | `encoding`, `lines`, `compression` | write text files |
//! | `parquet` | converts values by the rules of `table`, and writes row groups |
//! | `writer/table` | serves table formats: field ids, partitions, and the bounds of each file |

mod compression;
mod encoding;
mod keys;
pub mod lines;
mod name;
#[cfg(feature = "parquet")]
mod parquet;
mod router;
mod series;
mod settings;
mod template;
#[cfg(test)]
mod tests;
mod writer;

pub use compression::Compression;
pub use keys::Keys;
pub use name::{Extension, name};
pub use router::Router;
pub use settings::Settings;
pub use template::{Template, escape};
#[cfg(feature = "parquet")]
pub use writer::table;
pub use writer::{Piece, Writer};
