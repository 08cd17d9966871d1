//! The list of all kinds of source, and the functions that must tell the kinds apart.

use std::path::Path;
use std::sync::Arc;

use weir_protocol::question::AnsweredEvents;
use weir_records::source::SourceError;

use crate::codes;
use crate::common::config::FileSourceConfig;
use crate::common::errors::stop;
use crate::generate::GenerateSourceConfig;
use crate::kafka::KafkaSourceConfig;
use crate::kind::SourceKind;
use crate::layout::{FirstFile, Given};
use crate::objects::config::S3SourceConfig;
use crate::objects::folder::FolderStore;
use crate::sample::FileSample;
use crate::store::ObjectStore;

/// Defines `SourceConfig` from entries of the form `"key" Variant(Config) "Description.";`.
macro_rules! sources {
    ($($key:literal $kind:ident($config:ty) $about:literal;)*) => {
        /// The configuration of a pipeline's source.
        #[derive(Clone, Debug, serde::Deserialize)]
        pub enum SourceConfig {
            $(
                #[doc = $about]
                #[serde(rename = $key)]
                $kind(Box<$config>),
            )*
        }

        impl SourceConfig {
            /// The kind's key in the configuration.
            pub fn name(&self) -> &'static str {
                match self {
                    $(Self::$kind(_) => $key,)*
                }
            }

            /// The configuration as a trait object.
            pub fn kind(&self) -> &dyn SourceKind {
                match self {
                    $(Self::$kind(config) => &**config,)*
                }
            }
        }

        $(impl From<$config> for SourceConfig {
            fn from(config: $config) -> Self {
                Self::$kind(Box::new(config))
            }
        })*

        impl schemars::JsonSchema for SourceConfig {
            fn schema_name() -> std::borrow::Cow<'static, str> {
                "Source".into()
            }

            fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
                let mut kinds = serde_json::Map::new();
                $(
                    let mut kind = generator.subschema_for::<$config>();
                    kind.insert("description".to_owned(), $about.into());
                    kinds.insert($key.to_owned(), kind.to_value());
                )*
                schemars::json_schema!({
                    "description": "Where the pipeline reads its records. Set exactly one of \
                        these options.",
                    "type": "object",
                    "properties": kinds,
                    "additionalProperties": false,
                    "minProperties": 1,
                    "maxProperties": 1,
                })
            }
        }
    };
}

sources! {
    "file" File(FileSourceConfig) "Reads the files that match a pattern. See \
        docs/reference/file-source.md.";
    "s3" S3(S3SourceConfig) "Reads objects from a bucket in Amazon S3 or in an S3-compatible \
        store. See docs/reference/bucket-source.md.";
    "kafka" Kafka(KafkaSourceConfig) "Reads Apache Kafka topics. See \
        docs/reference/kafka-source.md.";
    "generate" Generate(GenerateSourceConfig) "Generates sample records for trying out a \
        pipeline. The same seed produces the same records.";
}

impl SourceConfig {
    /// Gives the source an operator's answers to its questions.
    pub fn set_answers(&mut self, answers: AnsweredEvents) {
        if let Self::Kafka(kafka) = self {
            kafka.answers = Some(answers);
        } else if let Some(files) = self.files_mut() {
            files.answers = answers;
        }
    }

    /// Tells the source that a sink keeps the last record of each key, and has no version. Files are
    /// then read in order, and a Kafka source asks about records that have no order.
    pub fn keep_order(&mut self) {
        if let Self::Kafka(kafka) = self {
            kafka.needs_order = true;
        } else if let Some(files) = self.files_mut() {
            files.ordered = true;
        }
    }

    /// The keys that files and buckets share.
    pub fn files_mut(&mut self) -> Option<&mut FileSourceConfig> {
        match self {
            Self::File(files) => Some(files),
            Self::S3(bucket) => Some(&mut bucket.files),
            Self::Kafka(_) | Self::Generate(_) => None,
        }
    }
}

impl SourceConfig {
    /// The store of a `file` or `s3` source, and the keys that both share.
    fn store(
        &self,
        folder: &Path,
    ) -> Result<(Arc<dyn ObjectStore>, &FileSourceConfig), SourceError> {
        match self {
            Self::S3(bucket) => Ok((Arc::new(bucket.store(folder)?), &bucket.files)),
            Self::File(files) => Ok((Arc::new(FolderStore::new(files, folder)?), files)),
            _ => Err(stop(codes::NO_FILES, "the source has no files".to_owned())),
        }
    }
}

impl FirstFile {
    /// Examines the first file of a `file` or `s3` source that is not empty. Only `encoding` and
    /// the keys that select files and members are used. A relative path starts at `folder`. This
    /// call blocks.
    pub fn of(source: &SourceConfig, folder: &Path, given: Given) -> Result<Self, SourceError> {
        let (store, files) = source.store(folder)?;
        Self::in_store(&store, files, given)
    }
}

impl FileSample {
    /// Samples the files of a `file` or `s3` source in name order, and each selected member of a
    /// ZIP archive, until `judge` returns something. It uses the same keys as [`FirstFile::of`].
    /// This call blocks.
    pub fn find<T>(
        source: &SourceConfig,
        folder: &Path,
        judge: impl FnMut(Self) -> Option<T>,
    ) -> Result<Option<T>, SourceError> {
        let (store, files) = source.store(folder)?;
        Self::find_in_store(&store, files, judge)
    }
}
