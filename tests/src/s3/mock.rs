//! An HTTP server on loopback whose answers come from a function.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

use percent_encoding::percent_decode_str;
use weir_s3::{Bytes, Response};

/// A request that a [`Mock`] has got.
#[derive(Clone, Debug)]
pub struct Seen {
    /// In capitals.
    pub method: String,
    /// With its query, as it was sent.
    pub path: String,
    /// Names are in lower case.
    pub headers: Vec<(String, String)>,
    /// Empty in [`Mock::requests`].
    pub body: Bytes,
}

impl Seen {
    /// A header, by its name in lower case.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers
            .iter()
            .find(|(one, _)| one == name)
            .map(|(_, value)| value.as_str())
    }

    /// The object's key, decoded. It is empty in a request for the bucket.
    pub fn key(&self) -> String {
        let path = self.path.split('?').next().unwrap();
        percent_decode_str(path.splitn(3, '/').nth(2).unwrap_or_default())
            .decode_utf8_lossy()
            .into_owned()
    }

    /// The request's name in the reference of S3, such as `UploadPart`.
    pub fn operation(&self) -> &'static str {
        match (self.method.as_str(), self.path.contains("uploadId=")) {
            ("GET", true) => "ListParts",
            ("GET", false) if self.key().is_empty() => "ListObjects",
            ("GET", false) => "GetObject",
            ("PUT", true) => "UploadPart",
            ("PUT", false) => "PutObject",
            ("POST", true) => "CompleteMultipartUpload",
            ("POST", false) => "CreateMultipartUpload",
            ("DELETE", true) => "AbortMultipartUpload",
            ("DELETE", false) => "DeleteObject",
            _ => "Unknown",
        }
    }

    /// The access key that signed it.
    pub fn access_key(&self) -> Option<&str> {
        self.header("authorization")?
            .split_once("Credential=")?
            .1
            .split('/')
            .next()
    }
}

type Handler = dyn Fn(&Seen) -> Option<Response> + Send + Sync;

/// It accepts connections until it is dropped.
#[derive(Debug)]
pub struct Mock {
    address: SocketAddr,
    requests: Arc<Mutex<Vec<Seen>>>,
    is_dropped: Arc<AtomicBool>,
}

impl Mock {
    /// Each connection has a thread, so `handler` may block. `None` closes the connection without
    /// an answer.
    pub fn start(handler: impl Fn(&Seen) -> Option<Response> + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mock = Self {
            address: listener.local_addr().unwrap(),
            requests: Arc::default(),
            is_dropped: Arc::default(),
        };
        let (requests, is_dropped) = (mock.requests.clone(), mock.is_dropped.clone());
        let handler: Arc<Handler> = Arc::new(move |request: &Seen| {
            requests.lock().unwrap().push(Seen {
                body: Bytes::new(),
                ..request.clone()
            });
            handler(request)
        });
        thread::spawn(move || {
            for client in listener
                .incoming()
                .flatten()
                .take_while(|_| !is_dropped.load(Ordering::SeqCst))
            {
                let handler = handler.clone();
                // An error means that the client is gone.
                thread::spawn(move || serve(&client, handler.as_ref()).ok());
            }
        });
        mock
    }

    /// `host:port`, for a grant.
    pub fn address(&self) -> String {
        self.address.to_string()
    }

    /// Without a path.
    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// The requests so far, in the order of their arrival.
    pub fn requests(&self) -> Vec<Seen> {
        self.requests.lock().unwrap().clone()
    }
}

impl Drop for Mock {
    fn drop(&mut self) {
        self.is_dropped.store(true, Ordering::SeqCst);
        // This wakes the thread that accepts.
        let _ = TcpStream::connect(self.address);
    }
}

/// A response without headers.
pub fn answer(status: u16, body: impl Into<Vec<u8>>) -> Response {
    Response {
        status,
        headers: Vec::new(),
        body: body.into(),
    }
}

/// An error as S3 writes it.
pub fn refusal(status: u16, code: &str) -> Response {
    answer(
        status,
        format!(
            "<?xml version=\"1.0\"?>\n<Error><Code>{code}</Code><Message>The test wants \
             this.</Message></Error>"
        ),
    )
}

fn serve(mut client: &TcpStream, handler: &Handler) -> io::Result<()> {
    client.set_nodelay(true)?;
    let mut reader = BufReader::new(client);
    while let Some(Response {
        status,
        headers,
        body,
    }) = handler(&read_request(&mut reader)?)
    {
        let is_framing = |name: &str| {
            ["connection", "content-length", "transfer-encoding"]
                .iter()
                .any(|one| name.eq_ignore_ascii_case(one))
        };
        let headers: Vec<_> = headers
            .iter()
            .filter(|(name, _)| !is_framing(name))
            .map(|(name, value)| format!("{name}: {value}\r\n"))
            .collect();
        let head = format!(
            "HTTP/1.1 {status} Answer\r\n{}content-length: {}\r\n\r\n",
            headers.concat(),
            body.len()
        );
        client.write_all(&[head.into_bytes(), body].concat())?;
    }
    Ok(())
}

/// Like MinIO, it takes no chunked body.
fn read_request(reader: &mut BufReader<&TcpStream>) -> io::Result<Seen> {
    let mut next_line = || {
        reader
            .by_ref()
            .lines()
            .next()
            .unwrap_or_else(|| Err(io::ErrorKind::UnexpectedEof.into()))
    };
    let first = next_line()?;
    let [method, path, _] = first.split(' ').collect::<Vec<_>>()[..] else {
        return Err(io::ErrorKind::InvalidData.into());
    };
    let mut request = Seen {
        method: method.to_owned(),
        path: path.to_owned(),
        headers: Vec::new(),
        body: Bytes::new(),
    };
    while let Some((name, value)) = next_line()?.split_once(':') {
        request
            .headers
            .push((name.to_ascii_lowercase(), value.trim().to_owned()));
    }
    assert_eq!(
        request.header("transfer-encoding"),
        None,
        "{method} {path} has no length"
    );
    if request.header("expect").is_some() {
        reader
            .get_mut()
            .write_all(b"HTTP/1.1 100 Continue\r\n\r\n")?;
    }
    let mut body = vec![
        0;
        request
            .header("content-length")
            .map_or(0, |length| length.parse().unwrap())
    ];
    reader.read_exact(&mut body)?;
    Ok(Seen {
        body: body.into(),
        ..request
    })
}
