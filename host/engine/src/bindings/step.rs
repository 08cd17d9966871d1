//! Version 0.1.0 of the contract for steps. The answers here are not validated yet.

use async_trait::async_trait;
use wasmtime::component::InstancePre;
use weir_records::step::Passed;
use weir_records::{Column, Format, Input, Rejection};

use self::generated::exports::weir::step::each as wit;
use super::{Answer, ErrorKind, Exports, RawError, StartError, Timer};
use crate::capabilities::Grants;
use crate::kind::Kind;
use crate::store::{PluginStore, State};

pub(crate) use wit::{Description, Span};

#[allow(unsafe_code, missing_docs, unreachable_pub, reason = "generated code")]
mod generated {
    wasmtime::component::bindgen!({
        path: "../../wit/step/since-v0.1.0",
        world: "step",
        exports: { default: async },
        ownership: Borrowing { duplicate_if_necessary: true },
    });
}

/// The functions of one step instance.
pub(crate) struct StepGuest(generated::Step);

#[async_trait]
impl Exports for StepGuest {
    const KIND: Kind = Kind::Step;
    type Maker = InstancePre<State>;

    fn engine(maker: &Self::Maker) -> &wasmtime::Engine {
        maker.engine()
    }

    async fn start(
        store: &mut PluginStore,
        maker: &Self::Maker,
        _: &Grants,
    ) -> Result<(Self, Option<Timer>), StartError> {
        let instance = maker
            .instantiate_async(&mut *store)
            .await
            .map_err(StartError::Instantiate)?;
        Ok((
            Self(generated::Step::new(store, &instance).map_err(StartError::Shape)?),
            None,
        ))
    }
}

impl StepGuest {
    pub(crate) async fn describe(&self, store: &mut PluginStore) -> Answer<Description> {
        self.0.weir_step_each().call_describe(store).await.map(Ok)
    }

    pub(crate) async fn open(
        &self,
        store: &mut PluginStore,
        input: &Input,
        config: &str,
        span: &mut Option<Span>,
    ) -> Answer<Input> {
        let columns: Vec<&str> = input.columns.iter().map(String::as_str).collect();
        let setup = wit::Setup {
            input: wit::ShapeParam {
                format: lower(input.format),
                columns: &columns,
            },
            config,
        };
        Ok(
            match self.0.weir_step_each().call_open(store, setup).await? {
                Ok(shape) => Ok(Input {
                    format: lift(shape.format),
                    columns: shape.columns,
                }),
                Err(error) => {
                    *span = error.span;
                    Err(refused(error.message))
                }
            },
        )
    }

    pub(crate) async fn apply(&self, store: &mut PluginStore, records: &Column) -> Answer<Passed> {
        let records = wit::ColumnParam {
            bytes: &records.bytes,
            ends: &records.ends,
            absent: &records.absent,
        };
        Ok(
            match self.0.weir_step_each().call_apply(store, records).await? {
                Ok(wit::Passed {
                    values,
                    origins,
                    rejected,
                }) => Ok(Passed {
                    values: Column {
                        bytes: values.bytes.into(),
                        ends: values.ends.into(),
                        absent: values.absent.into(),
                    },
                    origins,
                    rejected: rejected
                        .into_iter()
                        .map(|wit::Rejection { index, reason }| Rejection { index, reason })
                        .collect(),
                }),
                Err(error) => Err(refused(error.message)),
            },
        )
    }
}

/// A step has no target, so a retry would get the same error.
fn refused(message: String) -> RawError {
    RawError::new(ErrorKind::Refused, message)
}

fn lower(format: Format) -> wit::Format {
    match format {
        Format::Opaque => wit::Format::Opaque,
        Format::Lines => wit::Format::Lines,
        Format::Json => wit::Format::Json,
        Format::Csv => wit::Format::Csv,
    }
}

fn lift(format: wit::Format) -> Format {
    match format {
        wit::Format::Opaque => Format::Opaque,
        wit::Format::Lines => Format::Lines,
        wit::Format::Json => Format::Json,
        wit::Format::Csv => Format::Csv,
    }
}
