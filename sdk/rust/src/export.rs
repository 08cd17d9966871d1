//! The component's exports. Only the macro uses the public items of this module.

mod convert;
#[cfg(feature = "patterns")]
pub mod deferred;
pub mod migration;
mod panics;
#[cfg(feature = "patterns")]
pub mod table;

use std::cell::RefCell;
use std::thread::LocalKey;

use schemars::JsonSchema;

use crate::error::broken;
use crate::schema::Fit;
use crate::{
    About, Error, Instance, Look, Plugin, Profile, RecordBatch, Setup, Sink, Transaction, Verdict,
    Wishes, config, context,
};
pub use look::exports::weir::table::look::Fit as WitFit;
pub use sink::exports::weir::sink::joint;
pub use sink::weir::sink::types::{self as wit, Description, Need};

#[allow(
    unsafe_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated"
)]
pub mod sink {
    wit_bindgen::generate!({ path: "../../wit/sink/since-v0.3.0", world: "joint-plugin", pub_export_macro: true, additional_derives: [PartialEq, Eq] });
}

#[allow(
    unsafe_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated"
)]
pub mod timer {
    wit_bindgen::generate!({ path: "../../wit/timer/since-v0.1.0", world: "exports", pub_export_macro: true });
}

#[allow(
    unsafe_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated"
)]
pub mod look {
    wit_bindgen::generate!({ path: "../../wit/table/since-v0.2.0", world: "looks", pub_export_macro: true });
}

/// Exports a sink as the entry point of the WebAssembly component. Call this once in the plugin's
/// crate.
///
/// | form | exports |
/// | --- | --- |
/// | `export!(MySink)` | a [`Plugin`] |
/// | `export!(MySink, timer)` | a [`Plugin`] and its [`Timer`](crate::Timer) |
/// | `export!(MySink, look)` | a [`Plugin`] and its [`Look`](crate::Look) |
/// | `export!(MySink, table)` | a `TableSink` |
/// | `export!(MySink, deferred)` | a `DeferredSink` |
/// | `export!(MySink, look, migrate)` | a [`Plugin`], its [`Look`](crate::Look) and its [`Migrate`](crate::migration::Migrate) |
/// | `export!(MySink, deferred, migrate)` | a `DeferredSink` and its [`Migrate`](crate::migration::Migrate) |
#[macro_export]
macro_rules! export {
    ($sink:ty) => { $crate::export!(@with $sink, WeirExports, INSTANCE,); };
    ($sink:ty, timer) => {
        $crate::export!(@with $sink, WeirExports, INSTANCE,
            impl weir_export::timer::exports::weir::timer::timer::Guest for WeirExports {
                fn tick(last: bool) -> Result<Option<u32>, String> {
                    weir_export::call(&INSTANCE, |sink| sink.tick(last)).map_err(|error| error.message)
                }
            }
            $crate::export::timer::export!(WeirExports with_types_in $crate::export::timer);
        );
    };
    ($sink:ty, look) => {
        $crate::export!(@with $sink, WeirExports, INSTANCE,
            $crate::export!(@look WeirExports, INSTANCE);
        );
    };
    ($sink:ty, look, migrate) => {
        $crate::export!(@with $sink, WeirExports, INSTANCE,
            $crate::export!(@look WeirExports, INSTANCE);
            $crate::export!(@migrate WeirExports, INSTANCE);
        );
    };
    ($sink:ty, table) => {
        $crate::export!(@with $crate::rows::Table<$sink>, WeirExports, INSTANCE,
            impl weir_export::table::wit::Guest for WeirExports {
                fn read_table() -> Result<$crate::rows::Definition, weir_wit::Error> {
                    weir_export::table::ask(&INSTANCE, $crate::rows::TableSink::read_table)
                }
                fn choose_type(wanted: $crate::rows::DataType, is_key: bool) -> Result<(String, $crate::rows::DataType), weir_wit::Error> {
                    weir_export::table::ask(&INSTANCE, |sink| $crate::rows::TableSink::choose_type(sink, wanted, is_key))
                }
                fn statement(change: $crate::rows::Change) -> Result<Option<String>, weir_wit::Error> {
                    weir_export::table::ask(&INSTANCE, |sink| $crate::rows::TableSink::statement(sink, change))
                }
                fn execute(statement: String) -> Result<(), weir_wit::Error> {
                    weir_export::table::ask(&INSTANCE, |sink| $crate::rows::TableSink::execute(sink, &statement))
                }
                fn write(label: String, rows: $crate::rows::Rows) -> Result<Vec<weir_wit::Rejection>, weir_wit::Error> {
                    weir_export::table::write(&INSTANCE, &label, &rows)
                }
                fn read_rows(columns: Vec<String>, page: u32) -> Result<Vec<$crate::rows::TextRow>, weir_wit::Error> {
                    weir_export::table::ask(&INSTANCE, |sink| $crate::rows::TableSink::read_rows(sink, &columns, page))
                }
            }
            $crate::export::table::bindings::export!(WeirExports with_types_in $crate::export::table::bindings);
        );
    };
    ($sink:ty, deferred) => { $crate::export!(@deferred $sink, WeirExports, INSTANCE,); };
    ($sink:ty, deferred, migrate) => {
        $crate::export!(@deferred $sink, WeirExports, INSTANCE,
            $crate::export!(@migrate WeirExports, INSTANCE);
        );
    };
    (@look $exports:ident, $slot:ident) => {
        impl weir_export::look::exports::weir::table::look::Guest for $exports {
            fn look() -> weir_export::WitFit {
                weir_export::look_at_schema(&$slot)
            }
        }
        $crate::export::look::export!($exports with_types_in $crate::export::look);
    };
    (@migrate $exports:ident, $slot:ident) => {
        impl weir_export::migration::Guest for $exports {
            fn keeps_copy() -> bool {
                weir_export::migration::keeps_copy(&$slot)
            }
            fn migrate(request: weir_export::migration::wit::Request) -> Result<weir_export::migration::wit::Outcome, weir_export::migration::Failure> {
                weir_export::migration::migrate(&$slot, request)
            }
            fn move_aside(suffix: String) -> Result<Option<String>, weir_export::migration::Failure> {
                weir_export::migration::call(&$slot, |sink| $crate::migration::Migrate::move_aside(sink, &suffix))
            }
            fn stored() -> Result<weir_export::migration::wit::StoredTable, weir_export::migration::Failure> {
                weir_export::migration::stored(&$slot)
            }
            fn read_page(columns: Vec<String>, page: u32) -> Result<Vec<u8>, weir_export::migration::Failure> {
                weir_export::migration::call(&$slot, |sink| $crate::migration::Migrate::read_page(sink, &columns, page))
            }
        }
        $crate::export::migration::bindings::export!($exports with_types_in $crate::export::migration::bindings);
    };
    (@deferred $sink:ty, $exports:ident, $slot:ident, $($more:tt)*) => {
        const _: () = {
            use ::std::{cell::RefCell, result::Result};
            use $crate::export::{self as weir_export, wit as weir_wit};

            $crate::export!(@project);
            struct $exports;
            ::std::thread_local!(static $slot: RefCell<Option<$sink>> = const { RefCell::new(None) });

            impl weir_export::deferred::bindings::exports::weir::deferred::sender::Guest for $exports {
                fn describe() -> weir_export::Description {
                    weir_export::deferred::describe::<$sink>(env!("CARGO_PKG_VERSION"))
                }
                fn open(setup: weir_wit::Setup) -> Result<weir_wit::Profile, weir_wit::Error> {
                    weir_export::deferred::open(&$slot, setup)
                }
                fn send(
                    key: String,
                    input: weir_wit::Input,
                    part: Vec<weir_wit::RecordBatch>,
                    sent_before_s: Option<u32>,
                ) -> Result<(), weir_wit::Error> {
                    weir_export::deferred::send(&$slot, &key, input, part, sent_before_s)
                }
            }
            $crate::export::deferred::bindings::export!($exports with_types_in $crate::export::deferred::bindings);
            $($more)*
        };
    };
    (@project) => {
        // Cargo confuses two projects of one name that share a target folder. Their Makefiles set
        // this variable, and cargo compiles again when it changes.
        const _: ::std::option::Option<&str> = ::std::option_env!("WEIR_PROJECT_FOLDER");
    };
    (@with $sink:ty, $exports:ident, $slot:ident, $($more:tt)*) => {
        const _: () = {
            use ::std::{cell::RefCell, result::Result};
            use $crate::export::{self as weir_export, wit as weir_wit};

            $crate::export!(@project);
            struct $exports;
            ::std::thread_local!(static $slot: RefCell<Option<$crate::Instance<$sink>>> = const { RefCell::new(None) });

            impl weir_export::sink::exports::weir::sink::sink::Guest for $exports {
                fn describe() -> weir_export::Description {
                    weir_export::describe::<$sink>(env!("CARGO_PKG_VERSION"))
                }
                fn open(setup: weir_wit::Setup) -> Result<weir_wit::Profile, weir_wit::Error> {
                    weir_export::open(&$slot, setup)
                }
                fn begin(transaction: $crate::Transaction, repair: bool) -> Result<(), weir_wit::Error> {
                    weir_export::begin(&$slot, transaction, repair)
                }
                fn invoke(label: String, batch: weir_wit::RecordBatch) -> Result<Vec<weir_wit::Rejection>, weir_wit::Error> {
                    weir_export::invoke(&$slot, &label, batch)
                }
                fn precommit(label: String) -> Result<$crate::Prepared, weir_wit::Error> {
                    weir_export::call(&$slot, |sink| sink.precommit(&label))
                }
                fn commit(transaction: $crate::Transaction, handle: Vec<u8>) -> Result<$crate::Verdict, weir_wit::Error> {
                    weir_export::call(&$slot, |sink| sink.commit(transaction, &handle))
                }
                fn abort(transaction: $crate::Transaction) -> Result<(), weir_wit::Error> {
                    weir_export::call(&$slot, |sink| sink.abort(transaction))
                }
            }
            impl weir_export::joint::Guest for $exports {
                fn commit_all(all: Vec<weir_export::joint::Decided>) -> Result<Vec<$crate::Verdict>, weir_wit::Error> {
                    weir_export::commit_all(&$slot, all)
                }
            }
            $crate::export::sink::export!($exports with_types_in $crate::export::sink);
            $($more)*
        };
    };
}

/// The thread-local variable that holds the opened sink, because the contract's functions have no
/// receiver. An instance has one thread, and runs one call at a time.
type Slot<S> = LocalKey<RefCell<Option<Instance<S>>>>;

pub fn describe<P: Plugin>(version: &str) -> Description {
    description::<P::Config>(&P::ABOUT, version)
}

fn description<C: JsonSchema>(about: &About, version: &str) -> Description {
    Description {
        name: about.name.into(),
        version: version.into(),
        summary: about.summary.into(),
        documentation: about.documentation.into(),
        config_schema: config::schema::<C>(),
        guarantee: about.guarantee,
        handle_formats: about
            .handle_formats
            .iter()
            .map(|&format| format.into())
            .collect(),
        needs: about
            .needs
            .iter()
            .map(|&(name, why)| Need {
                name: name.into(),
                why: why.into(),
            })
            .collect(),
    }
}

pub fn open<P: Plugin>(
    slot: &'static Slot<P>,
    setup: wit::Setup,
) -> Result<wit::Profile, wit::Error> {
    open_once(
        slot,
        setup,
        |setup| Instance::<P>::open(setup).map_err(Into::into),
        Instance::wishes,
    )
    .map_err(convert::error)
}

fn open_once<T>(
    slot: &'static LocalKey<RefCell<Option<T>>>,
    setup: wit::Setup,
    open: impl FnOnce(&Setup) -> Result<(T, Profile), Error>,
    wishes: fn(&T) -> Wishes,
) -> Result<wit::Profile, Error> {
    if slot.with_borrow(Option::is_some) {
        return Err(broken("open was called twice"));
    }
    panics::add_advice();
    let (instance, profile) = open(&convert::setup(setup))?;
    let profile = convert::profile(profile, wishes(&instance));
    slot.set(Some(instance));
    Ok(profile)
}

pub fn begin<S: Sink>(
    slot: &'static Slot<S>,
    transaction: Transaction,
    repair: bool,
) -> Result<(), wit::Error> {
    context::set(|context| context.repair = repair);
    call(slot, |sink| sink.begin(transaction))
}

pub fn invoke<S: Sink>(
    slot: &'static Slot<S>,
    label: &str,
    mut batch: wit::RecordBatch,
) -> Result<Vec<wit::Rejection>, wit::Error> {
    context::set(|context| context.numbers = std::mem::take(&mut batch.numbers));
    let batch: RecordBatch = convert::batch(batch);
    call(slot, |sink| sink.invoke(label, &batch)).map(convert::rejections)
}

pub fn look_at_schema<S: Look>(slot: &'static Slot<S>) -> WitFit {
    match call(slot, |sink| Ok(sink.look())) {
        Ok(Fit::Fits) => WitFit::Fits,
        Ok(Fit::Stops) => WitFit::Stops,
        Ok(Fit::Changes) | Err(_) => WitFit::Changes,
    }
}

pub fn commit_all<S: Sink>(
    slot: &'static Slot<S>,
    all: Vec<joint::Decided>,
) -> Result<Vec<Verdict>, wit::Error> {
    let all: Vec<_> = all
        .into_iter()
        .map(|decided| (decided.transaction, decided.handle))
        .collect();
    call(slot, |sink| sink.commit_all(&all))
}

pub fn call<S: Sink, T>(
    slot: &'static Slot<S>,
    function: impl FnOnce(&mut Instance<S>) -> Result<T, S::Error>,
) -> Result<T, wit::Error> {
    let call = |instance: &mut Option<_>| {
        function(
            instance
                .as_mut()
                .ok_or_else(|| broken("open was not called"))?,
        )
        .map_err(Into::into)
    };
    slot.with_borrow_mut(call).map_err(convert::error)
}
