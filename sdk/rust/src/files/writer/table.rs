//! Parquet for a table format such as Apache Iceberg. The table gives the [`Field`]s, a
//! [`Partitioner`] gives each converted [`Row`] its stem, and each file ends with a [`Summary`].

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
use crate::table::model::Options;
use crate::{Error, Input, Role};

/// Sorts rows into files.
pub trait Partitioner: Send {
    /// The same text for all rows of a partition, or the reason to reject the record.
    fn stem(&mut self, row: Row<'_>) -> Result<&str, String>;
}

impl Keys {
    /// Those that mean nothing for a table. Remove them from the config's schema.
    pub const NOT_FOR_TABLES: [&str; 7] = [
        "format",
        "extension",
        "header",
        "separator",
        "time_field",
        "zone",
        "compression",
    ];

    /// Like [`Keys::check`]. It also returns the types in `columns`, which is optional here.
    pub fn check_for_table(mut self) -> Result<(Settings, Schema), Error> {
        (self.format, self.is_for_table) = (Some(FileFormat::Parquet), true);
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
    /// The same settings with the codec that a table asks for.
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

    /// The same settings, in which these fields fill columns of other names.
    #[must_use]
    pub fn with_renamed(mut self, renamed: BTreeMap<String, String>) -> Self {
        if let Some(table) = &mut self.table {
            Arc::make_mut(table).renamed = renamed;
        }
        self
    }

    /// The keys about values, for a [`Keeper`](crate::table::model::Keeper).
    pub fn options(&self, input: &Input) -> Options {
        self.table
            .as_ref()
            .map(|table| table.options(input))
            .unwrap_or_default()
    }

    /// Like [`Settings::check_input`].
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
    /// Without a partitioner, the stem is empty. The caller [respells](crate::schema::Respelled)
    /// its batches.
    pub fn for_table(
        settings: &Settings,
        input: &Input,
        fields: &[Field],
        partitioner: Option<Box<dyn Partitioner>>,
    ) -> Result<Self, Error> {
        let (stems, (series, totals)) = (
            partitioner.map_or(Stems::Fixed(String::new()), Stems::Partitioned),
            Default::default(),
        );
        Ok(Self {
            stems,
            encoding: settings.encoder(input, fields)?,
            follower: None,
            roll_bytes: settings.roll_bytes,
            series,
            totals,
            records: 0,
        })
    }

    /// Ends all files. The next have these fields.
    pub fn set_fields(
        &mut self,
        settings: &Settings,
        input: &Input,
        fields: &[Field],
    ) -> Result<(), Error> {
        self.end_all()?;
        self.respell_fields(settings, input, fields)
    }

    /// The files go on. The fields may differ from theirs only in how records spell bytes and JSON.
    pub fn respell_fields(
        &mut self,
        settings: &Settings,
        input: &Input,
        fields: &[Field],
    ) -> Result<(), Error> {
        self.encoding = settings.encoder(input, fields)?;
        Ok(())
    }

    /// What a file holds, once it has ended.
    pub fn take_summary(&mut self, stem: &str, number: u32) -> Option<Summary> {
        self.totals.summaries.remove(&(stem.to_owned(), number))
    }
}
