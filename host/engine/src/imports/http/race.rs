//! Connecting to a name that has several addresses, as RFC 8305 says ("happy eyeballs"): one that
//! does not answer holds up the others for a moment only.

use std::future::Future;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use tokio::task::JoinSet;

use crate::limits::MAX_HTTP_ADDRESSES;

/// How long an address may take before the next one is tried beside it.
const NEXT_ADDRESS: Duration = Duration::from_millis(250);

/// The order in which addresses are tried: first the one that worked `before`, then the two
/// families by turns, each in the resolver's order.
pub(super) fn in_order(mut addresses: Vec<SocketAddr>, before: Option<IpAddr>) -> Vec<SocketAddr> {
    // The sort is stable.
    addresses.sort_by_key(|address| Some(address.ip()) != before);
    let first_is_v6 = addresses.first().is_some_and(SocketAddr::is_ipv6);
    let (same, other): (Vec<_>, Vec<_>) = addresses
        .into_iter()
        .partition(|address| address.is_ipv6() == first_is_v6);
    let mut turns: Vec<_> = same
        .into_iter()
        .enumerate()
        .chain(other.into_iter().enumerate())
        .collect();
    turns.sort_by_key(|(turn, _)| *turn);
    turns
        .into_iter()
        .map(|(_, address)| address)
        .take(MAX_HTTP_ADDRESSES)
        .collect()
}

/// Returns the first successful connection, or every address's error. The next address is tried
/// when one fails or is slow. Earlier attempts continue until this call ends.
pub(super) async fn first<T, F>(
    addresses: Vec<SocketAddr>,
    connect: impl Fn(SocketAddr) -> F,
) -> Result<(SocketAddr, T), Vec<(SocketAddr, io::Error)>>
where
    T: Send + 'static,
    F: Future<Output = io::Result<T>> + Send + 'static,
{
    let mut waiting = addresses.into_iter();
    let mut tries = JoinSet::new();
    let mut failures = Vec::new();
    loop {
        if let Some(address) = waiting.next() {
            let connecting = connect(address);
            tries.spawn(async move { (address, connecting.await) });
        }
        // No time-out for the last address, because the caller limits the total time.
        let ended = match waiting.len() {
            0 => tries.join_next().await,
            _ => match tokio::time::timeout(NEXT_ADDRESS, tries.join_next()).await {
                Ok(ended) => ended,
                Err(_) => continue,
            },
        };
        match ended {
            Some(Ok((address, Ok(connection)))) => return Ok((address, connection)),
            Some(Ok((address, Err(error)))) => failures.push((address, error)),
            Some(Err(error)) => tracing::debug!(%error, "a connection attempt ended unexpectedly"),
            None => return Err(failures),
        }
    }
}

#[cfg(test)]
#[allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing
)]
mod tests {
    use std::future::pending;
    use std::sync::Mutex;

    use tokio::net::{TcpListener, TcpSocket, TcpStream};

    use super::*;

    fn address(text: &str) -> SocketAddr {
        format!("{text}:80").parse().unwrap()
    }

    fn addresses(texts: &[&str]) -> Vec<SocketAddr> {
        texts.iter().map(|text| address(text)).collect()
    }

    #[test]
    fn families_take_turns_and_what_worked_before_comes_first() {
        let found = addresses(&["[::1]", "[::2]", "[::3]", "127.0.0.1", "127.0.0.2"]);
        let order = in_order(found.clone(), None);
        assert_eq!(
            order,
            addresses(&["[::1]", "127.0.0.1", "[::2]", "127.0.0.2", "[::3]"])
        );
        let order = in_order(found.clone(), Some(address("127.0.0.2").ip()));
        assert_eq!(
            order,
            addresses(&["127.0.0.2", "[::1]", "127.0.0.1", "[::2]", "[::3]"])
        );
        // The name no longer resolves to this address.
        assert_eq!(
            in_order(found, Some(address("127.0.0.9").ip()))[0],
            address("[::1]")
        );
        assert_eq!(in_order(Vec::new(), None), []);
        let many = (0..=MAX_HTTP_ADDRESSES as u16)
            .map(|port| ([127, 0, 0, 1], port).into())
            .collect();
        assert_eq!(in_order(many, None).len(), MAX_HTTP_ADDRESSES);
    }

    /// Returns the outcome and the addresses tried. An address that ends in 1 works, one that ends
    /// in 2 refuses, and the others never answer.
    async fn race(last: &[u8]) -> (Result<SocketAddr, usize>, Vec<u8>) {
        let number = |address: SocketAddr| match address {
            SocketAddr::V4(address) => address.ip().octets()[3],
            SocketAddr::V6(_) => 0,
        };
        let tried = Mutex::new(Vec::new());
        let connect = |address| {
            tried.lock().unwrap().push(number(address));
            async move {
                match number(address) {
                    1 => Ok(()),
                    2 => Err(io::ErrorKind::ConnectionRefused.into()),
                    _ => pending().await,
                }
            }
        };
        let addresses = last
            .iter()
            .map(|last| ([127, 0, 0, *last], 80).into())
            .collect();
        let outcome = first(addresses, connect).await;
        (
            outcome
                .map(|(address, ())| address)
                .map_err(|failures| failures.len()),
            tried.into_inner().unwrap(),
        )
    }

    #[tokio::test]
    async fn the_next_address_is_tried_when_one_fails_or_does_not_answer() {
        let works = Ok(address("127.0.0.1"));
        // Nothing beside the first one if that answers.
        assert_eq!(race(&[1, 3, 4]).await, (works, vec![1]));
        assert_eq!(race(&[2, 2, 1, 3]).await, (works, vec![2, 2, 1]));
        assert_eq!(race(&[3, 4, 2, 1]).await, (works, vec![3, 4, 2, 1]));
        assert_eq!(race(&[2, 2]).await, (Err(2), vec![2, 2]));
        assert_eq!(race(&[]).await, (Err(0), vec![]));
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_machine_that_does_not_answer_does_not_hide_the_one_that_does() {
        // The accept queue is full, so Linux drops further connections, as a firewall does.
        let silent = TcpSocket::new_v4().unwrap();
        silent.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let silent = silent.listen(1).unwrap();
        let full = silent.local_addr().unwrap();
        // One more than the backlog.
        let queued = [
            TcpStream::connect(full).await.unwrap(),
            TcpStream::connect(full).await.unwrap(),
        ];
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let answers = listener.local_addr().unwrap();
        let (reached, stream) = first(vec![full, answers], TcpStream::connect)
            .await
            .unwrap();
        assert_eq!((reached, stream.peer_addr().unwrap()), (answers, answers));
        drop((silent, queued, listener));
    }
}
