//! `weir:net/tls`: the host encrypts a plugin's connection. TLS in WebAssembly would take seven
//! times the CPU time, and show the plugin the client's key.

use std::any::Any;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use rustls::pki_types::ServerName;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
use wasmtime::component::{ComponentType, Linker, Lower, Resource, ResourceTable};
use wasmtime_wasi::WasiView as _;
use wasmtime_wasi::p2::bindings::sockets::tcp::HostTcpSocket as _;
use wasmtime_wasi::p2::pipe::{AsyncReadStream, AsyncWriteStream};
use wasmtime_wasi::p2::{DynInputStream, DynOutputStream, StreamResult, TcpSocket};
use wasmtime_wasi::sockets::WasiSocketsView as _;

use super::generated::weir::table::encryption;
use super::generated::weir::trust::{certificates, private_authority};
use crate::limits::TLS_WRITE_LIMIT;
use crate::store::State;

/// Its name in a component's imports.
pub(crate) const INTERFACE: &str = "weir:net/tls@0.1.0";
/// The interface for libraries that look at certificates.
pub(crate) const CERTIFICATES: &str = "weir:trust/certificates@0.1.0";
pub(crate) const PRIVATE_AUTHORITY: &str = "weir:trust/private-authority@0.1.0";
pub(crate) const ENCRYPTION: &str = "weir:table/encryption@0.2.0";
/// The variables with which libpq is asked for TLS, and whether a plugin may see the value.
const LIBPQ_VARIABLES: [(&str, bool); 7] = [
    ("PGSSLMODE", true),
    ("PGCHANNELBINDING", true),
    ("PGGSSENCMODE", true),
    ("PGSSLROOTCERT", false),
    ("PGSSLCERT", false),
    ("PGSSLKEY", false),
    ("PGSSLCRL", false),
];
/// Bytes that wait at each stage between the plugin and the socket.
const BUFFER_BYTES: usize = 256 * 1024;
/// How long the relay reads on after a failed write. The server's alert says why it hung up.
const ALERT_WAIT: Duration = Duration::from_millis(200);

type Streams = (Resource<DynInputStream>, Resource<DynOutputStream>);
type Arguments = (
    Resource<TcpSocket>,
    Resource<DynInputStream>,
    Resource<DynOutputStream>,
    String,
    u32,
);

/// The interface's `failure`.
#[derive(ComponentType, Lower)]
#[component(variant)]
enum Failure {
    #[component(name = "refused")]
    Refused(String),
    #[component(name = "unavailable")]
    Unavailable(String),
}

pub(crate) fn add_to_linker(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    linker
        .instance(INTERFACE)?
        .func_wrap_async("handshake", |mut store, arguments: Arguments| {
            Box::new(async move { Ok((handshake(store.data_mut(), arguments).await?,)) })
        })
}

impl certificates::Host for State {
    fn last_server(&mut self) -> Option<Vec<u8>> {
        self.last_server.clone()
    }

    fn authorities(&mut self) -> Vec<Vec<u8>> {
        self.authorities.clone()
    }
}

impl private_authority::Host for State {
    fn trust_alone(&mut self) -> bool {
        weir_tls::trusting_only(self.tls.config(), &self.authorities)
            .map(|config| self.tls = config.into())
            .is_some()
    }
}

impl encryption::Host for State {
    /// Whether the grant has `ca_file` or `cert_file`.
    fn has_certificates(&mut self) -> bool {
        !self.authorities.is_empty() || self.tls.config().client_auth_cert_resolver.has_certs()
    }

    fn libpq_variables(&mut self) -> Vec<(String, String)> {
        let set = LIBPQ_VARIABLES.into_iter().filter_map(|(name, is_shown)| {
            let value = std::env::var(name).ok().filter(|value| !value.is_empty())?;
            Some((
                name.to_owned(),
                if is_shown { value } else { String::new() },
            ))
        });
        set.collect()
    }

    fn trust_any_server(&mut self) {
        if !self.has_certificates() {
            self.tls = weir_tls::trusting_any(self.tls.config()).into();
        }
    }
}

async fn handshake(
    state: &mut State,
    (socket, input, output, name, timeout_ms): Arguments,
) -> wasmtime::Result<Result<Streams, Failure>> {
    let table = state.ctx().table;
    let input = take_child(table, input, &socket)?;
    let output = take_child(table, output, &socket)?;
    let Ok(peer) = state
        .sockets()
        .remote_address(Resource::new_borrow(socket.rep()))
        .map(SocketAddr::from)
    else {
        return Ok(Err(Failure::Unavailable(
            "the connection has ended".to_owned(),
        )));
    };
    let sockets = state.sockets.clone();
    let connector = state.tls.clone();
    let (true, Ok(server)) = (
        sockets.is_server(&name, peer).await,
        ServerName::try_from(name),
    ) else {
        return Ok(Err(Failure::Refused(format!(
            "the TLS server name is not one of the granted host names of {peer}"
        ))));
    };
    let (near, far) = tokio::io::duplex(BUFFER_BYTES);
    tokio::spawn(relay(input, output, far));
    let connected = tokio::time::timeout(
        Duration::from_millis(timeout_ms.into()),
        connector.connect(server, near),
    )
    .await;
    let (reader, writer) = match connected.unwrap_or_else(|late| Err(late.into())) {
        Ok(stream) => {
            state.last_server = stream
                .get_ref()
                .1
                .peer_certificates()
                .and_then(<[_]>::first)
                .map(|certificate| certificate.to_vec());
            tokio::io::split(stream)
        }
        // rustls's own errors have this kind.
        Err(error) if error.kind() == std::io::ErrorKind::InvalidData => {
            return Ok(Err(Failure::Refused(weir_tls::explain(&error))));
        }
        Err(error) => return Ok(Err(Failure::Unavailable(error.to_string()))),
    };
    let input: DynInputStream = Box::new(AsyncReadStream::new(reader));
    // Half, so that a write with the framing of TLS passes the relay in one piece.
    let output: DynOutputStream = Box::new(AsyncWriteStream::new(BUFFER_BYTES / 2, writer));
    let table = state.ctx().table;
    Ok(Ok((
        table.push_child(input, &socket)?,
        table.push_child(output, &socket)?,
    )))
}

/// Takes a stream out of the table. With the stream of another socket, the check of the server's
/// name would prove nothing.
fn take_child<T: Any>(
    table: &mut ResourceTable,
    stream: Resource<T>,
    socket: &Resource<TcpSocket>,
) -> wasmtime::Result<T> {
    let wanted = table.get(&stream)?;
    if !table.iter_children(socket)?.any(|child| {
        child
            .entry()
            .downcast_ref::<T>()
            .is_some_and(|child| std::ptr::eq(child, wanted))
    }) {
        wasmtime::bail!("the streams of a TLS handshake must be those of its socket");
    }
    Ok(table.delete(stream)?)
}

/// Moves encrypted bytes between the socket and rustls, until the plugin has dropped both streams
/// or the server stops reading.
async fn relay(mut input: DynInputStream, mut output: DynOutputStream, pipe: DuplexStream) {
    let (mut from_tls, mut to_tls) = tokio::io::split(pipe);
    let inward = async {
        while let Ok(bytes) = input.blocking_read(BUFFER_BYTES).await
            && to_tls.write_all(&bytes).await.is_ok()
        {}
        drop(to_tls.shutdown().await);
        std::future::pending().await
    };
    let outward = async {
        let mut buffer = BytesMut::with_capacity(BUFFER_BYTES);
        while let Ok(1..) = from_tls.read_buf(&mut buffer).await {
            let written = tokio::time::timeout(
                TLS_WRITE_LIMIT,
                write_all(&mut output, buffer.split().freeze()),
            )
            .await;
            if !matches!(written, Ok(Ok(()))) {
                return tokio::time::sleep(ALERT_WAIT).await;
            }
            buffer.reserve(BUFFER_BYTES);
        }
    };
    tokio::select! {
        () = inward => {}
        () = outward => {}
    }
}

/// The short piece goes first. wasmtime leaves Nagle's algorithm on, which would hold it back for
/// 40 ms at a message's end.
async fn write_all(output: &mut DynOutputStream, mut bytes: Bytes) -> StreamResult<()> {
    while !bytes.is_empty() {
        let room = output.write_ready().await?.max(1);
        output.write(bytes.split_to((bytes.len() - 1) % room + 1))?;
    }
    output.write_ready().await.map(drop)
}
