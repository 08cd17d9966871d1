//! Sockets and TLS without the standard library.

use std::error::Error;

use wasip2::sockets::instance_network::instance_network;
use wasip2::sockets::network::{ErrorCode, IpAddressFamily, IpSocketAddress, Ipv4SocketAddress};
use wasip2::sockets::tcp_create_socket::create_tcp_socket;

#[allow(
    unsafe_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated code has its own ways"
)]
mod bindings {
    wit_bindgen::generate!({
        path: "../../../wit/net/since-v0.1.0",
        world: "imports",
        with: { "wasi:io/streams@0.2.1": wasip2::io::streams, "wasi:sockets/tcp@0.2.1": wasip2::sockets::tcp },
    });
}

/// How many sockets it gets at one time.
pub(crate) fn hoard() -> usize {
    let all: Vec<_> = (0..1000)
        .map_while(|_| create_tcp_socket(IpAddressFamily::Ipv4).ok())
        .collect();
    all.len()
}

/// Connects to the port at 127.0.0.1, exchanges a plain byte as PostgreSQL's clients do, starts TLS
/// under the address's name, and returns the answer to `ping`. `crossed`: it shows the host another
/// socket than the one that has the streams.
pub(crate) fn start_tls(address: &str, crossed: bool) -> Result<String, Box<dyn Error>> {
    let (name, port) = address.rsplit_once(':').ok_or("no port")?;
    let remote = IpSocketAddress::Ipv4(Ipv4SocketAddress {
        port: port.parse()?,
        address: (127, 0, 0, 1),
    });
    let connect = || {
        let socket = create_tcp_socket(IpAddressFamily::Ipv4)?;
        socket.start_connect(&instance_network(), remote)?;
        socket.subscribe().block();
        Ok::<_, ErrorCode>((socket.finish_connect()?, socket))
    };
    let (streams, socket) = connect()?;
    let other = crossed.then(connect).transpose()?;
    let (input, output) = streams;
    output.blocking_write_and_flush(b"?")?;
    input.blocking_read(1)?;
    let (input, output) = bindings::weir::net::tls::handshake(
        other.as_ref().map_or(&socket, |other| &other.1),
        input,
        output,
        name,
        30_000,
    )?;
    output.blocking_write_and_flush(b"ping")?;
    Ok(String::from_utf8(input.blocking_read(100)?)?)
}
