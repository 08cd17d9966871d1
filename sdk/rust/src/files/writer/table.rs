//! Writes Parquet data files for a table format such as Apache Iceberg. The table supplies the
//! [`Field`]s, a [`Partitioner`] assigns each converted [`Row`] to a partition, and each finished
//! file has a [`Summary`].

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Stems, Writer};
use crate::error::broken;
use crate::files::encoding::Encoding;
pub use crate::files::keys::Codec;
use crate::files::parquet::Encoder;
pub use crate::files::parquet::{Content, Field, Row, Statistics, Summary, integer};
use crate::files::settings::FileFormat;
use crate::files::{Keys, Settings, Template};
use crate::schema::Schema;
use crate::{Error, Input, Role};
use weir_table::model::Options;

/// Assigns rows to partitions. Each partition gets its own files.
pub trait Partitioner: Send {
    /// Returns the row's stem, a string that is equal for all rows of one partition. An error is
    /// the reason for rejecting the record.
    fn stem(&mut self, row: Row<'_>) -> Result<&str, String>;
}

impl Keys {
    /// The names of the keys that have no meaning for a table format. Remove them from the JSON
    /// Schema of the sink's configuration.
    pub const NOT_FOR_TABLES: [&str; 7] = [
        "format",
        "extension",
        "header",
        "separator",
        "time_field",
        "zone",
        "compression",
    ];

    /// Validates the keys like [`Keys::check`], for a table format. Also returns the types in the
    /// key `columns`, which is optional here.
    pub fn check_for_table(mut self) -> Result<(Settings, Schema), Error> {
        self.format = Some(FileFormat::Parquet);
        self.is_for_table = true;
        let settings = self.check(Template::parse("data").map_err(broken)?)?;
        let declared = settings
            .table
            .as_ref()
            .map(|table| table.types.clone())
            .unwrap_or_default();
        Ok((settings, declared))
    }
}

impl Settings {
    /// Returns a copy of these settings with the compression codec that a table asks for.
    pub fn with_codec(&self, codec: Codec) -> Result<Self, Error> {
        let table = self
            .table
            .as_ref()
            .map(|table| table.with_codec(codec))
            .transpose()?;
        Ok(Self {
            table: table.map(Arc::new),
            ..self.clone()
        })
    }

    /// Sets the renamed fields. `renamed` maps a field's name to the name of the column that it
    /// fills.
    #[must_use]
    pub fn with_renamed(mut self, renamed: BTreeMap<String, String>) -> Self {
        if let Some(table) = &mut self.table {
            Arc::make_mut(table).renamed = renamed;
        }
        self
    }

    /// Returns the options for a [`Keeper`](weir_table::model::Keeper) that follow from these
    /// settings, such as how the records write numbers and times.
    pub fn options(&self, input: &Input) -> Options {
        self.table
            .as_ref()
            .map(|table| table.options(input))
            .unwrap_or_default()
    }

    /// Checks that the input can fill a table's `fields`, and warns of likely mistakes. This is the
    /// counterpart of [`Settings::check_input`] for a table format.
    pub fn check_fields(&self, input: &Input, fields: &[Field], role: Role) -> Result<(), Error> {
        self.encoder(input, fields)
            .map(|encoder| encoder.warn(input, role))
    }

    fn encoder(&self, input: &Input, fields: &[Field]) -> Result<Box<dyn Encoding>, Error> {
        let table = self
            .table
            .as_ref()
            .ok_or_else(|| broken("a table needs Parquet"))?
            .with_fields(fields)?;
        Ok(Box::new(Encoder::new(
            &Arc::new(table),
            &self.prefix,
            None,
            input,
        )?))
    }
}

impl Writer {
    /// Creates a writer for the data files of a table with these `fields`. Without a partitioner,
    /// all rows have the empty stem. The caller must first rewrite numeric times with
    /// [`Respelled`](crate::schema::Respelled).
    pub fn for_table(
        settings: &Settings,
        input: &Input,
        fields: &[Field],
        partitioner: Option<Box<dyn Partitioner>>,
    ) -> Result<Self, Error> {
        let stems = partitioner.map_or(Stems::Fixed(String::new()), Stems::Partitioned);
        Ok(Self {
            stems,
            encoding: settings.encoder(input, fields)?,
            follower: None,
            roll_bytes: settings.roll_bytes,
            series: Default::default(),
            totals: Default::default(),
            records: 0,
        })
    }

    /// Changes the table's schema: ends all open files, and gives later files these `fields`.
    pub fn set_fields(
        &mut self,
        settings: &Settings,
        input: &Input,
        fields: &[Field],
    ) -> Result<(), Error> {
        self.end_all()?;
        self.respell_fields(settings, input, fields)
    }

    /// Replaces the fields, and keeps the files open. The new `fields` may differ from the old ones
    /// only in how the records encode bytes and JSON.
    pub fn respell_fields(
        &mut self,
        settings: &Settings,
        input: &Input,
        fields: &[Field],
    ) -> Result<(), Error> {
        self.encoding = settings.encoder(input, fields)?;
        Ok(())
    }

    /// Removes and returns the statistics of the file with this stem and number. Returns `None`
    /// until the file has ended.
    pub fn take_summary(&mut self, stem: &str, number: u32) -> Option<Summary> {
        self.totals.summaries.remove(&(stem.to_owned(), number))
    }
}
