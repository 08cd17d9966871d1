//! A relay in front of a test server. It holds back one query, as if the sender had frozen.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};

use serde_json::Value;

/// It relays one connection. Dropping it lets the query pass.
pub(super) struct Gate {
    pub(super) port: Value,
    is_holding: Arc<AtomicBool>,
    _open: mpsc::Sender<()>,
}

impl Gate {
    /// Holds back the first packet for which `holds` is true.
    pub(super) fn new(
        server_port: &Value,
        holds: impl FnMut(&str) -> bool + Send + 'static,
    ) -> Self {
        Self::start(server_port, false, holds)
    }

    /// Announces its own session id, as a pooling proxy does.
    pub(super) fn pooling(server_port: &Value) -> Self {
        Self::start(server_port, true, |_| false)
    }

    fn start(
        server_port: &Value,
        changes_id: bool,
        mut holds: impl FnMut(&str) -> bool + Send + 'static,
    ) -> Self {
        let (listener, address) = (
            TcpListener::bind("127.0.0.1:0").unwrap(),
            format!("127.0.0.1:{server_port}"),
        );
        let (is_holding, (open, opened)) = (Arc::new(AtomicBool::new(false)), mpsc::channel());
        let gate = Self {
            port: listener.local_addr().unwrap().port().into(),
            is_holding: is_holding.clone(),
            _open: open,
        };
        std::thread::spawn(move || -> io::Result<()> {
            let (mut client, mut server) = (listener.accept()?.0, TcpStream::connect(address)?);
            let mut greeting = packet(&mut server)?;
            let id = 5 + greeting[4..].iter().position(|byte| *byte == 0).unwrap();
            greeting[id + 2] ^= u8::from(changes_id);
            // It must read the queries, so it clears the capability `CLIENT_SSL`.
            greeting[id + 14] &= !0x08;
            client.write_all(&greeting)?;
            let (mut from, mut to) = (server.try_clone()?, client.try_clone()?);
            std::thread::spawn(move || {
                io::copy(&mut from, &mut to)
                    .map(drop)
                    .and(to.shutdown(Shutdown::Both))
            });
            while let Ok(query) = packet(&mut client) {
                if !is_holding.load(Ordering::SeqCst)
                    && holds(&String::from_utf8_lossy(&query[4..]))
                {
                    is_holding.store(true, Ordering::SeqCst);
                    opened.recv().unwrap_err();
                }
                server.write_all(&query)?;
            }
            server.shutdown(Shutdown::Both)
        });
        gate
    }

    pub(super) fn is_holding(&self) -> bool {
        self.is_holding.load(Ordering::SeqCst)
    }
}

/// With its header.
fn packet(from: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; 4];
    from.read_exact(&mut bytes)?;
    bytes.resize(
        4 + u32::from_le_bytes([bytes[0], bytes[1], bytes[2], 0]) as usize,
        0,
    );
    from.read_exact(&mut bytes[4..]).map(|()| bytes)
}
