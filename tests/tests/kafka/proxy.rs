//! Stands between a client and its brokers, to lose or change an answer, or to act just before a
//! request arrives.

use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use weir_kafka::Address;
use weir_kafka::messages::ApiKey;
use weir_tests::kafka::Kafka;

/// Runs before the first request of a kind is passed on, and says whether the client gets the
/// answer.
type Hook = Box<dyn FnOnce() -> bool + Send>;

/// Runs on each answer to a kind of request.
type Edit = Box<dyn Fn(&mut Vec<u8>) + Send + Sync>;

/// Runs on each request of a kind, before it is passed on.
type Watch = Box<dyn Fn(&[u8]) + Send + Sync>;

struct Proxy {
    key: ApiKey,
    hook: Mutex<Option<Hook>>,
    watch: Watch,
    edit: Edit,
    /// Each broker's address in an answer, and what the client reads instead.
    addresses: Vec<(Vec<u8>, Vec<u8>)>,
}

/// Returns the addresses to use instead of the brokers'.
pub(crate) fn start(
    kafka: &Kafka,
    key: ApiKey,
    hook: impl FnOnce() -> bool + Send + 'static,
) -> Vec<String> {
    listen(
        kafka,
        key,
        Some(Box::new(hook)),
        Box::new(|_| ()),
        Box::new(|_| ()),
    )
}

/// The same for a proxy that changes answers.
pub(crate) fn editing(
    kafka: &Kafka,
    key: ApiKey,
    edit: impl Fn(&mut Vec<u8>) + Send + Sync + 'static,
) -> Vec<String> {
    listen(kafka, key, None, Box::new(|_| ()), Box::new(edit))
}

/// The same for a proxy that looks at requests, and may delay them.
pub(crate) fn watching(
    kafka: &Kafka,
    key: ApiKey,
    watch: impl Fn(&[u8]) + Send + Sync + 'static,
) -> Vec<String> {
    listen(kafka, key, None, Box::new(watch), Box::new(|_| ()))
}

fn listen(kafka: &Kafka, key: ApiKey, hook: Option<Hook>, watch: Watch, edit: Edit) -> Vec<String> {
    let listeners: Vec<_> = kafka
        .brokers
        .iter()
        .map(|broker| (broker.clone(), TcpListener::bind("127.0.0.1:0").unwrap()))
        .collect();
    let own: Vec<String> = listeners
        .iter()
        .map(|(_, listener)| listener.local_addr().unwrap().to_string())
        .collect();
    let addresses = kafka
        .brokers
        .iter()
        .zip(&own)
        .map(|(broker, own)| (on_the_wire(broker), on_the_wire(own)))
        .collect();
    let proxy = Arc::new(Proxy {
        key,
        hook: Mutex::new(hook),
        watch,
        edit,
        addresses,
    });
    for (broker, listener) in listeners {
        let proxy = proxy.clone();
        std::thread::spawn(move || {
            for client in listener.incoming() {
                let (proxy, broker) = (proxy.clone(), TcpStream::connect(&broker));
                std::thread::spawn(move || proxy.relay(client?, broker?));
            }
        });
    }
    own
}

fn on_the_wire(address: &str) -> Vec<u8> {
    let Address { host, port } = address.parse().unwrap();
    [
        &[host.len() as u8 + 1],
        host.as_bytes(),
        &u32::from(port).to_be_bytes(),
    ]
    .concat()
}

impl Proxy {
    fn relay(&self, mut client: TcpStream, mut broker: TcpStream) -> io::Result<()> {
        loop {
            let request = read(&mut client)?;
            let is_chosen = request[..2] == (self.key as i16).to_be_bytes();
            let hook = self.hook.lock().unwrap().take_if(|_| is_chosen);
            let answers = hook.is_none_or(|hook| hook());
            if is_chosen {
                (self.watch)(&request);
            }
            write(&mut broker, &request)?;
            let mut answer = read(&mut broker)?;
            if !answers {
                return Ok(());
            }
            if is_chosen {
                (self.edit)(&mut answer);
            }
            for (real, own) in &self.addresses {
                if let Some(at) = answer.windows(real.len()).position(|bytes| bytes == real) {
                    answer.splice(at..at + real.len(), own.iter().copied());
                }
            }
            write(&mut client, &answer)?;
        }
    }
}

fn read(from: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut size = [0; 4];
    from.read_exact(&mut size)?;
    let mut frame = vec![0; u32::from_be_bytes(size) as usize];
    from.read_exact(&mut frame).map(|()| frame)
}

fn write(to: &mut TcpStream, frame: &[u8]) -> io::Result<()> {
    to.write_all(&[&(frame.len() as u32).to_be_bytes(), frame].concat())
}
