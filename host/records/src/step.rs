//! Stateless steps between a source and the sinks. `wit/step` has the rules.
//!
//! A source with its steps is a source again, so steps fail with a [`SourceError`].

use std::fmt::Debug;

use async_trait::async_trait;

use crate::batch::{Column, Input};
use crate::sink::Rejection;
use crate::source::SourceError;

/// One configured step.
#[async_trait]
pub trait Step: Debug + Send + Sync {
    /// Its name in messages, such as `step 2 (map)`.
    fn name(&self) -> &str;

    /// A text that changes whenever its output may change. It can contain secrets.
    fn definition(&self) -> String {
        self.name().to_owned()
    }

    /// Whether it is a `filter`. Weir reads a record's time before the first one.
    fn is_filter(&self) -> bool {
        false
    }

    /// A sentence about each field that the step reads and that no record has had, in any instance.
    /// It returns nothing before `min_records` records.
    fn missing_fields(&self, _min_records: u64) -> Vec<String> {
        Vec::new()
    }

    /// Opens an instance. CSV comes without column names until the source has read a header.
    async fn open(&self, input: &Input) -> Result<Box<dyn StepInstance>, SourceError>;
}

/// An open step.
#[async_trait]
pub trait StepInstance: Send {
    /// The format of its output.
    fn output(&self) -> &Input;

    /// `None` if it may change any field.
    fn touched(&self) -> Option<crate::schema::Touched> {
        None
    }

    /// Turns each record into any number of records. Values have no line ends. Do not call it again
    /// after an error.
    async fn apply(&mut self, records: &Column) -> Result<Passed, SourceError>;
}

/// The output of a step.
#[derive(Clone, Debug, Default)]
pub struct Passed {
    /// The records.
    pub values: Column,
    /// For each of them, the index of its input record. The indexes never fall.
    pub origins: Vec<u32>,
    /// The input records that it cannot process, in rising order. They have no output.
    pub rejected: Vec<Rejection>,
}
