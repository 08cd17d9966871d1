//! The functions of wasi:sockets that the host replaces: look-ups, which wasmtime allows for all
//! names or none, and new sockets, which it does not count.

use std::net::IpAddr;

use wasmtime::component::{Linker, Resource, ResourceType};
use wasmtime_wasi::WasiView as _;
use wasmtime_wasi::p2::bindings::sockets::network::{ErrorCode, IpAddress, IpAddressFamily};
use wasmtime_wasi::p2::bindings::sockets::tcp_create_socket::Host as _;
use wasmtime_wasi::p2::{Network, Pollable, TcpSocket, subscribe};
use wasmtime_wasi::sockets::WasiSocketsView as _;

use crate::limits::MAX_SOCKETS;
use crate::store::State;

/// The interfaces, as wasmtime-wasi adds them to a linker.
const LOOKUP: &str = "wasi:sockets/ip-name-lookup@0.2.12";
const CREATE: &str = "wasi:sockets/tcp-create-socket@0.2.12";

/// The answer to a look-up, complete when the plugin gets it.
struct Addresses(std::vec::IntoIter<IpAddr>);

#[async_trait::async_trait]
impl Pollable for Addresses {
    async fn ready(&mut self) {}
}

/// Puts them into a linker that has wasmtime's already.
pub(crate) fn add_to_linker(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    let mut lookup = linker.instance(LOOKUP)?;
    lookup.resource(
        "resolve-address-stream",
        ResourceType::host::<Addresses>(),
        |mut store, index| {
            Ok(store
                .data_mut()
                .ctx()
                .table
                .delete(Resource::<Addresses>::new_own(index))
                .map(drop)?)
        },
    )?;
    lookup.func_wrap_async(
        "resolve-addresses",
        |mut store, (_, name): (Resource<Network>, String)| {
            let sockets = store.data().sockets.clone();
            Box::new(async move {
                Ok((match sockets.look_up(&name).await {
                    Ok(found) => Ok(store
                        .data_mut()
                        .ctx()
                        .table
                        .push(Addresses(found.into_iter()))?),
                    Err(code) => Err(code),
                },))
            })
        },
    )?;
    lookup.func_wrap(
        "[method]resolve-address-stream.resolve-next-address",
        |mut store, (found,): (Resource<Addresses>,)| {
            Ok((Ok::<_, ErrorCode>(
                store
                    .data_mut()
                    .ctx()
                    .table
                    .get_mut(&found)?
                    .0
                    .next()
                    .map(IpAddress::from),
            ),))
        },
    )?;
    lookup.func_wrap(
        "[method]resolve-address-stream.subscribe",
        |mut store, (found,): (Resource<Addresses>,)| {
            Ok((subscribe(store.data_mut().ctx().table, found)?,))
        },
    )?;
    linker.instance(CREATE)?.func_wrap(
        "create-tcp-socket",
        |mut store, (family,): (IpAddressFamily,)| {
            let mut view = store.data_mut().sockets();
            if view
                .table
                .iter()
                .filter(|(_, object)| object.entry().is::<TcpSocket>())
                .count()
                >= MAX_SOCKETS
            {
                return Ok((Err(ErrorCode::NewSocketLimit),));
            }
            Ok((match view.create_tcp_socket(family) {
                Ok(socket) => Ok(socket),
                Err(error) => Err(error.downcast()?),
            },))
        },
    )
}
