//! Tries one crate of docs/reference/libraries.md in `open`, and logs the result. The test copies
//! this file into a project that `weir new` has made.

use std::net::ToSocketAddrs as _;
use std::time::Duration;

use redis::TypedCommands as _;
use sqlx::Connection as _;
use sqlx::postgres::{PgConnectOptions, PgConnection};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use weir_sdk::error::{broken, unavailable};
use weir_sdk::http::{Call, Client as _, Endpoint, Limits, WasiClient};
use weir_sdk::{Batch, Error, Rejection, Setup, SimpleSink, export, warn};

const TEXT: &str = "Grüße";

#[derive(serde::Deserialize, schemars::JsonSchema)]
struct Crates {
    library: String,
    url: String,
}
export!(Crates);

impl SimpleSink for Crates {
    const NAME: &str = "libraries-rust";
    type Config = Self;

    fn open(config: Self, setup: &Setup) -> Result<Self, Error> {
        let url = config.url.as_str();
        let result = match config.library.as_str() {
            "redis" => with_redis(url, setup).map_err(weir_clients::redis::error)?,
            "sqlx" => block_on(with_sqlx(url))?,
            "tokio" => block_on(with_tokio(url))?,
            "tokio with its own lookup" => block_on(with_the_lookup_of_tokio(url))?,
            "tokio-postgres" => block_on(with_tokio_postgres(url))?,
            "ureq" => with_ureq(url, setup).map_err(weir_clients::ureq::error)?,
            "weir-sdk without a body" => with_empty_post(url)?,
            other => return Err(broken(format!("there is no trial for {other}"))),
        };
        warn!("result: {result}");
        Ok(config)
    }

    fn write(&mut self, _: Batch) -> Result<Vec<Rejection>, Error> {
        Ok(Vec::new())
    }
}

fn block_on(work: impl Future<Output = Result<String, Error>>) -> Result<String, Error> {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_all().build()?.block_on(work)
}

/// Runs a transaction, loses the connection, and reads the value on a new connection.
fn with_redis(url: &str, setup: &Setup) -> redis::RedisResult<String> {
    let connection = weir_clients::redis::Connection::new(url, setup);
    let mut connection = connection.expect("the test's URL is valid");
    let mut transaction = redis::pipe();
    transaction.atomic().del("word").append("word", TEXT);
    let (_, length): (usize, usize) = transaction.query(&mut connection)?;
    assert_eq!(length, TEXT.len());
    redis::cmd("QUIT").exec(&mut connection)?;
    let lost = connection.get("word").expect_err("the server has closed");
    assert_eq!(
        weir_clients::redis::error(lost).kind,
        weir_sdk::ErrorKind::Unavailable
    );
    Ok(connection.get("word")?.unwrap_or_default())
}

async fn with_sqlx(url: &str) -> Result<String, Error> {
    let options: PgConnectOptions = url.parse().map_err(broken)?;
    let mut addresses = (options.get_host(), options.get_port()).to_socket_addrs()?;
    let address = addresses.find(|address| address.is_ipv4());
    let address = address.ok_or_else(|| unavailable("the server has no IPv4 address"))?;
    let options = options.host(&address.ip().to_string());
    let mut connection = PgConnection::connect_with(&options)
        .await
        .map_err(unavailable)?;
    let query = sqlx::query_scalar("select $1").bind(TEXT);
    query.fetch_one(&mut connection).await.map_err(unavailable)
}

async fn with_tokio(address: &str) -> Result<String, Error> {
    let addresses = Vec::from_iter(address.to_socket_addrs()?);
    let mut stream = TcpStream::connect(addresses.as_slice()).await?;
    tokio::time::sleep(Duration::from_millis(1)).await;
    stream.write_all(format!("{TEXT}\n\n").as_bytes()).await?;
    let mut response = String::new();
    stream.read_to_string(&mut response).await?;
    Ok(response)
}

async fn with_the_lookup_of_tokio(address: &str) -> Result<String, Error> {
    Ok(TcpStream::connect(address).await?.peer_addr()?.to_string())
}

async fn with_tokio_postgres(url: &str) -> Result<String, Error> {
    let connected = tokio_postgres::connect(url, tokio_postgres::NoTls).await;
    let (client, connection) = connected.map_err(|error| unavailable(format!("{error:?}")))?;
    tokio::spawn(connection);
    let row = client.query_one("select $1::text", &[&TEXT]).await;
    Ok(row.map_err(unavailable)?.get(0))
}

/// Sends two requests, so that the second finds a connection in the agent's pool. The body is
/// longer than one write to a socket.
fn with_ureq(url: &str, setup: &Setup) -> Result<String, ureq::Error> {
    let config = ureq::Agent::config_builder().timeout_global(Some(Duration::from_secs(60)));
    let agent = weir_clients::ureq::agent(config.build(), setup);
    let post = || {
        let mut response = agent.post(url).send(TEXT.repeat(50_000))?;
        response.body_mut().read_to_string()
    };
    post()?;
    post()
}

fn with_empty_post(url: &str) -> Result<String, Error> {
    let authority = url.split('/').nth(2).unwrap_or_default();
    let server = Endpoint {
        https: false,
        authority: authority.to_owned(),
        prefix: String::new(),
    };
    let limits = Limits {
        connect_ms: 60_000,
        total_ms: 60_000,
    };
    let answer = WasiClient.send(&Call::new("POST", server, "/commit", limits))?;
    Ok(answer.status.to_string())
}
