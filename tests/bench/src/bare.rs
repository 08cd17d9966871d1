//! The bare HTTP client, which measures the cost of sending the bytes alone. `bench upload` sends
//! files to Doris at full speed, in one two-phase stream load a second, as the sink does.
//! `bench post` sends them to a webhook. The client has no grants, sandbox, ledger or recovery.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Read, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use clap::Args;

/// How much is read from a file, and sent as one chunk.
const BLOCK_BYTES: usize = 1 << 20;
/// How long a load goes on.
const LOAD_TIME: Duration = Duration::from_secs(1);
/// `root` without a password.
const AUTHORIZATION: &str = "Authorization: Basic cm9vdDo=\r\n";

/// What to send, and where.
#[derive(Clone, Debug, Args)]
pub(crate) struct Upload {
    /// The back end
    #[arg(long)]
    pub(crate) server: SocketAddr,
    /// The database
    #[arg(long)]
    pub(crate) database: String,
    /// The table
    #[arg(long)]
    pub(crate) table: String,
    /// The folder of the files
    #[arg(long)]
    pub(crate) folder: PathBuf,
}

/// The command line of an upload.
pub(crate) fn arguments(upload: &Upload) -> Vec<std::ffi::OsString> {
    let Upload {
        server,
        database,
        table,
        folder,
    } = upload;
    let server = server.to_string();
    let texts = [
        "upload",
        "--server",
        &server,
        "--database",
        database,
        "--table",
        table,
        "--folder",
    ];
    texts
        .iter()
        .map(Into::into)
        .chain([folder.clone().into_os_string()])
        .collect()
}

/// Sends all of it.
pub(crate) fn upload(upload: &Upload) -> anyhow::Result<()> {
    let mut lines = Lines::open(&upload.folder)?;
    let mut connection = Connection::open(upload.server)?;
    let mut number = 0;
    while lines.fill()? {
        number += 1;
        let transaction = connection.load(upload, number, &mut lines)?;
        connection.commit(upload, transaction)?;
    }
    Ok(())
}

/// Writes each block to a file in the current folder, syncs it, and sends it in a request of its
/// own.
pub(crate) fn post(server: SocketAddr, folder: &Path) -> anyhow::Result<()> {
    let (mut lines, mut connection) = (Lines::open(folder)?, Connection::open(server)?);
    let mut spool = File::create("spool")?;
    while lines.fill()? {
        spool.write_all(lines.block())?;
        spool.sync_data()?;
        let length = lines.block().len();
        let head = format!(
            "POST /orders HTTP/1.1\r\nHost: {server}\r\nContent-Type: \
             application/x-ndjson\r\nContent-Length: {length}\r\n\r\n"
        );
        connection.stream.write_all(head.as_bytes())?;
        connection.stream.write_all(lines.block())?;
        connection.body()?;
        lines.take();
    }
    Ok(std::fs::remove_file("spool")?)
}

/// Files in blocks that end with a line.
struct Lines {
    files: std::vec::IntoIter<PathBuf>,
    file: Option<File>,
    block: Vec<u8>,
    held: usize,
    whole: usize,
}

impl Lines {
    fn open(folder: &Path) -> anyhow::Result<Self> {
        let mut files = std::fs::read_dir(folder)?
            .map(|entry| Ok(entry?.path()))
            .collect::<anyhow::Result<Vec<_>>>()?;
        files.retain(|path| path.extension().is_some());
        files.sort();
        Ok(Self {
            files: files.into_iter(),
            file: None,
            block: vec![0; BLOCK_BYTES],
            held: 0,
            whole: 0,
        })
    }

    /// Makes the next block, unless there is one already. False: there is none.
    fn fill(&mut self) -> anyhow::Result<bool> {
        while self.whole == 0 {
            let Some(file) = &mut self.file else {
                match self.files.next() {
                    Some(path) => self.file = Some(File::open(path)?),
                    None => return Ok(false),
                }
                continue;
            };
            let read = file.read(self.block.get_mut(self.held..).unwrap_or_default())?;
            if read == 0 {
                self.file = None;
                continue;
            }
            self.held += read;
            let held = self.block.get(..self.held).unwrap_or_default();
            self.whole = held
                .iter()
                .rposition(|&byte| byte == b'\n')
                .map_or(0, |at| at + 1);
        }
        Ok(true)
    }

    fn block(&self) -> &[u8] {
        self.block.get(..self.whole).unwrap_or_default()
    }

    fn take(&mut self) {
        self.block.copy_within(self.whole..self.held, 0);
        self.held -= self.whole;
        self.whole = 0;
    }
}

/// A connection that is kept.
struct Connection {
    stream: TcpStream,
    reader: BufReader<TcpStream>,
}

impl Connection {
    fn open(server: SocketAddr) -> anyhow::Result<Self> {
        let stream =
            TcpStream::connect(server).with_context(|| format!("cannot connect to {server}"))?;
        stream.set_nodelay(true)?;
        Ok(Self {
            reader: BufReader::new(stream.try_clone()?),
            stream,
        })
    }

    /// Sends lines for a second as one load. The number of its transaction.
    fn load(&mut self, upload: &Upload, number: u32, lines: &mut Lines) -> anyhow::Result<i64> {
        let Upload {
            database,
            table,
            server,
            ..
        } = upload;
        let head = format!(
            "PUT /api/{database}/{table}/_stream_load HTTP/1.1\r\nHost: \
             {server}\r\n{AUTHORIZATION}label: {table}-{number}\r\nExpect: \
             100-continue\r\ntwo_phase_commit: true\r\ntimeout: 600\r\nstrict_mode: \
             true\r\nmax_filter_ratio: 0\r\nformat: json\r\nread_json_by_line: \
             true\r\nstrip_outer_array: false\r\ngroup_commit: off_mode\r\nTransfer-Encoding: \
             chunked\r\n\r\n"
        );
        self.stream.write_all(head.as_bytes())?;
        let since = Instant::now();
        while since.elapsed() < LOAD_TIME && lines.fill()? {
            write!(self.stream, "{:x}\r\n", lines.block().len())?;
            self.stream.write_all(lines.block())?;
            self.stream.write_all(b"\r\n")?;
            lines.take();
        }
        self.stream.write_all(b"0\r\n\r\n")?;
        let reply = self.reply()?;
        let transaction = reply.get("TxnId").and_then(serde_json::Value::as_i64);
        if reply.get("Status").and_then(serde_json::Value::as_str) != Some("Success") {
            bail!("the load was refused: {reply}");
        }
        transaction.with_context(|| format!("the load has no transaction: {reply}"))
    }

    fn commit(&mut self, upload: &Upload, transaction: i64) -> anyhow::Result<()> {
        let Upload {
            database, server, ..
        } = upload;
        let head = format!(
            "PUT /api/{database}/_stream_load_2pc HTTP/1.1\r\nHost: \
             {server}\r\n{AUTHORIZATION}txn_id: {transaction}\r\ntxn_operation: \
             commit\r\nContent-Length: 0\r\n\r\n"
        );
        self.stream.write_all(head.as_bytes())?;
        let reply = self.reply()?;
        if reply.get("status").and_then(serde_json::Value::as_str) != Some("Success") {
            bail!("the commit was refused: {reply}");
        }
        Ok(())
    }

    fn reply(&mut self) -> anyhow::Result<serde_json::Value> {
        serde_json::from_slice(&self.body()?).context("the answer is not JSON")
    }

    /// Reads a response with a length, skipping any `100 Continue`.
    fn body(&mut self) -> anyhow::Result<Vec<u8>> {
        loop {
            let status = self.line()?;
            let mut length = 0;
            loop {
                let line = self.line()?;
                if line.is_empty() {
                    break;
                }
                if let Some((name, value)) = line.split_once(':')
                    && name.eq_ignore_ascii_case("content-length")
                {
                    length = value.trim().parse()?;
                }
            }
            match status.split_whitespace().nth(1) {
                Some("100") => {}
                Some("200") => {
                    let mut body = vec![0; length];
                    self.reader.read_exact(&mut body)?;
                    return Ok(body);
                }
                _ => bail!("the answer is {status}"),
            }
        }
    }

    fn line(&mut self) -> anyhow::Result<String> {
        let mut line = String::new();
        if self.reader.read_line(&mut line)? == 0 {
            bail!("the server has closed the connection");
        }
        Ok(line.trim_end().to_owned())
    }
}
