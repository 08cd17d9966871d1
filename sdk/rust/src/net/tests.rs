use std::net::TcpListener;

use super::*;
use crate::{ErrorKind, testing};

#[test]
fn an_address_is_a_host_and_a_port() {
    for good in ["db.example:1", "127.0.0.1:65535", "[::1]:6379"] {
        assert_eq!(
            good.parse::<Address>()
                .map(|address| address.to_string())
                .as_deref(),
            Ok(good)
        );
    }
    for bad in [
        "",
        "db",
        ":1",
        "db:0",
        "db:65536",
        "::1:1",
        "[db]:1",
        "redis://db:1",
        "me:secret@db:1",
    ] {
        let error = bad.parse::<Address>().err();
        assert!(
            error.is_some_and(
                |error| error.kind == ErrorKind::Refused && !error.message.contains("secret")
            ),
            "{bad}"
        );
    }
}

#[test]
fn a_connection_is_kept_until_a_request_fails() -> Result<(), Error> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?.to_string();
    // Echoes three bytes on its first connection, and one on its second.
    let server = std::thread::spawn(move || {
        [3, 1].into_iter().try_for_each(|bytes| {
            let (stream, _) = listener.accept()?;
            io::copy(&mut (&stream).take(bytes), &mut &stream).map(drop)
        })
    });
    let mut client = Client::new(&address, &testing::setup("{}"))?;
    let echo = |answer: &mut dyn BufRead| {
        let mut byte = [0];
        answer.read_exact(&mut byte)?;
        Ok(byte)
    };
    assert_eq!(
        [b"a", b"b"].map(|request| client.exchange(request, echo)),
        [Ok(*b"a"), Ok(*b"b")]
    );
    let unread = client.exchange(b"c", |_| Err::<(), _>(unavailable("late")));
    assert_eq!(
        unread,
        Err(unavailable(format!("a request to {address} failed: late")))
    );
    assert_eq!(client.exchange(b"d", echo), Ok(*b"d"));
    assert!(server.join().is_ok());
    assert_eq!(
        client.exchange(b"e", echo).map_err(|error| error.kind),
        Err(ErrorKind::Unavailable)
    );
    Ok(())
}
