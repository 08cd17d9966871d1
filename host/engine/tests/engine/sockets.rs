//! TCP and TLS as a plugin meets them.

use std::sync::Arc;

use crate::support::{folder, lines, plugin, request, transaction};
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use weir_engine::{Grants, Limits};
use weir_records::{PluginError, codes};

/// Lets the plugin do something under a grant for `localhost`, where a server starts TLS after one
/// plain byte. `host` is the name that the plugin uses.
async fn attempt(abuse: &str, host: &str) -> PluginError {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let (out, mut grants) = folder();
    let server =
        rcgen::generate_simple_self_signed(["localhost", "other.localhost"].map(String::from))
            .unwrap();
    std::fs::write(
        grants.ca_file.insert(out.path().join("ca.pem")),
        server.cert.pem(),
    )
    .unwrap();
    grants.tcp = vec![format!("localhost:{port}").parse().unwrap()];
    let key = rustls::pki_types::PrivateKeyDer::Pkcs8(server.signing_key.serialize_der().into());
    let config = rustls::ServerConfig::builder_with_provider(weir_tls::provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![server.cert.der().clone()], key)
        .unwrap();
    tokio::spawn(async move {
        let (mut plain, _) = listener.accept().await?;
        plain.read_u8().await?;
        plain.write_all(b"S").await?;
        let mut stream = tokio_rustls::TlsAcceptor::from(Arc::new(config))
            .accept(plain)
            .await?;
        let mut heard = [0; 4];
        stream.read_exact(&mut heard).await?;
        stream.write_all(&heard.to_ascii_uppercase()).await?;
        stream.shutdown().await
    });
    let request = request(
        json!({ "directory": "/out", "abuse": abuse, "address": format!("{host}:{port}") }),
    );
    let writer = plugin("test-guests/unruly.wasm")
        .await
        .open_writer(&request, &grants, &Limits::default())
        .await
        .unwrap();
    writer
        .begin(&transaction(1))
        .await
        .unwrap()
        .invoke(&lines(0, &["one"]))
        .await
        .unwrap_err()
}

#[tokio::test(flavor = "multi_thread")]
async fn ordinary_sockets_reach_a_granted_name_and_nothing_else() {
    assert_eq!(
        attempt("call-tcp", "localhost").await.message(),
        "the connection was made"
    );
    for host in ["127.0.0.2", "other.localhost"] {
        let error = attempt("call-tcp", host).await;
        assert_eq!(error.code(), codes::TCP_NOT_GRANTED, "{error}");
        assert!(
            error
                .log()
                .concat()
                .contains(&format!("add `grant: {{ tcp: [\"{host}:")),
            "{error:?}"
        );
    }
    assert_eq!(
        attempt("listen", "").await.message(),
        "Err(PermissionDenied)"
    );
    assert_eq!(attempt("hoard-sockets", "").await.message(), "256 sockets");
}

#[tokio::test(flavor = "multi_thread")]
async fn tls_starts_in_the_middle_of_a_connection_under_the_granted_name_alone() {
    assert_eq!(attempt("start-tls", "localhost").await.message(), "PING");
    for (abuse, host, words) in [
        (
            "start-tls",
            "other.localhost",
            "not one of the granted host names",
        ),
        ("cross-tls", "localhost", "those of its socket"),
    ] {
        let error = attempt(abuse, host).await;
        assert!(error.message().contains(words), "{error}");
    }
}

#[tokio::test]
async fn an_offline_instance_ends_at_its_first_refused_connection() {
    let imports = r#"
        (import "wasi:sockets/instance-network@0.2.12" "instance-network" (func $network (result i32)))
        (import "wasi:sockets/ip-name-lookup@0.2.12" "resolve-addresses" (func $resolve (param i32 i32 i32 i32)))"#;
    // It asks for the name `tiny`, and never gives up.
    let code = "(call $resolve (call $network) (i32.const 16) (i32.const 4) (i32.const 512)) \
                (loop $again (br $again))";
    let plugin = crate::preview1::sink(&crate::proposals::opening_with(imports, "", code)).await;
    let offline = Grants {
        is_offline: true,
        ..Grants::default()
    };
    let error = plugin
        .probe(&request(json!({})), &offline, &Limits::default())
        .await
        .unwrap_err();
    assert!(
        error.code() == codes::TCP_NOT_GRANTED
            && error.message().contains("no network access in this check"),
        "{error}"
    );
}
