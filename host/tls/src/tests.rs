//! Whole handshakes in memory, with certificates from the `openssl` commands that manuals
//! recommend.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::process::Command;

use rustls::sign::SingleCertAndKey;
use rustls::{ClientConnection, Connection, ServerConfig, ServerConnection};
use tempfile::TempDir;

use super::*;

struct Files(TempDir);

impl Files {
    fn openssl(&self, arguments: &str) -> Result<(), String> {
        let output = Command::new("openssl")
            .args(arguments.split_whitespace())
            .current_dir(&self.0)
            .output()
            .unwrap();
        if output.status.success() {
            Ok(())
        } else {
            Err(String::from_utf8_lossy(&output.stderr).into_owned())
        }
    }

    fn self_signed(&self, name: &str, more: &str) {
        self.openssl(&format!(
            "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -out {name}.crt \
             -keyout {name}.key {more}"
        ))
        .unwrap();
    }

    fn path(&self, name: &str, ending: &str) -> std::path::PathBuf {
        self.0.path().join(format!("{name}.{ending}"))
    }

    /// Connects to a server that has the certificate `served` and the key `key`.
    fn connect(&self, trusted: &str, served: [&str; 2], host: &str) -> Result<(), String> {
        let config = client(Some(&self.path(trusted, "crt")), None, None).unwrap();
        self.connect_with(config, served, host)
    }

    fn connect_with(
        &self,
        config: Arc<ClientConfig>,
        [served, key]: [&str; 2],
        host: &str,
    ) -> Result<(), String> {
        let provider = crate::provider();
        let key = provider
            .key_provider
            .load_private_key(PrivateKeyDer::from_pem_file(self.path(key, "key")).unwrap())
            .unwrap();
        let identity = SingleCertAndKey::from(CertifiedKey::new(
            certificates(&self.path(served, "crt")).unwrap(),
            key,
        ));
        let server = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap();
        let server = ServerConnection::new(Arc::new(
            server
                .with_no_client_auth()
                .with_cert_resolver(Arc::new(identity)),
        ))
        .unwrap();
        let client = ClientConnection::new(config, host.to_owned().try_into().unwrap()).unwrap();
        let mut from = Connection::from(client);
        let mut to = Connection::from(server);
        while from.is_handshaking() || to.is_handshaking() {
            let mut bytes = Vec::new();
            from.write_tls(&mut bytes).unwrap();
            to.read_tls(&mut bytes.as_slice()).unwrap();
            to.process_new_packets()
                .map_err(|error| explain(&std::io::Error::other(error)))?;
            std::mem::swap(&mut from, &mut to);
        }
        Ok(())
    }
}

fn files() -> Files {
    let files = Files(TempDir::new().unwrap());
    files.self_signed("own", "-subj /O=shop/CN=db.test");
    files.self_signed("twin", "-subj /O=shop/CN=db.test");
    files
}

#[test]
fn a_self_signed_certificate_works_only_from_ca_file_for_its_name_and_with_its_key() {
    let files = files();
    files.self_signed(
        "named",
        "-subj /CN=db.test -addext subjectAltName=DNS:other.test",
    );
    files.self_signed(
        "leaf",
        "-subj /CN=10.0.0.1 -addext basicConstraints=critical,CA:FALSE",
    );
    for (name, host) in [
        ("own", "DB.test"),
        ("named", "other.test"),
        ("leaf", "10.0.0.1"),
    ] {
        assert_eq!(files.connect(name, [name, name], host), Ok(()), "{name}");
    }
    for (trusted, served, host, words) in [
        (
            "own",
            ["twin", "twin"],
            "db.test",
            "only if `ca_file` contains this same certificate",
        ),
        ("own", ["own", "twin"], "db.test", "BadSignature"),
        ("own", ["own", "own"], "db.tes", "has no `subjectAltName`"),
        ("own", ["own", "own"], "shop", "has no `subjectAltName`"),
        ("named", ["named", "named"], "db.test", "only valid for"),
        (
            "own",
            ["leaf", "leaf"],
            "10.0.0.1",
            "no trusted authority signed",
        ),
    ] {
        let error = files.connect(trusted, served, host).unwrap_err();
        assert!(error.contains(words), "{served:?} for {host}: {error}");
    }
}

#[test]
fn a_certificate_from_ca_file_expires() {
    use rustls::client::danger::ServerCertVerifier as _;
    use rustls::pki_types::UnixTime;

    let file = files().0;
    let verifier = verifier(Some(&file.path().join("own.crt")), &crate::provider()).unwrap();
    let in_days = |days: u64| {
        let time = UnixTime::since_unix_epoch(std::time::Duration::from_secs(
            UnixTime::now().as_secs() + days * 86_400,
        ));
        verifier
            .verify_server_cert(
                &verifier.listed[0],
                &[],
                &"db.test".try_into().unwrap(),
                &[],
                time,
            )
            .map(drop)
    };
    assert_eq!(in_days(1), Ok(()));
    assert!(in_days(3).unwrap_err().to_string().contains("expired"));
}

#[test]
fn version_1_serves_a_client_and_is_explained_for_a_server() {
    let files = files();
    files
        .openssl("req -new -key twin.key -subj /CN=db.test -out old.csr")
        .unwrap();
    // Since OpenSSL 3.2, only the first command makes version 1. Before that, only the second.
    let made =
        files.openssl("req -x509v1 -config /dev/null -key twin.key -subj /CN=db.test -out old.crt");
    made.or_else(|_| files.openssl("x509 -req -in old.csr -signkey twin.key -out old.crt"))
        .unwrap();
    std::fs::copy(files.path("twin", "key"), files.path("old", "key")).unwrap();
    let with_key = |key| {
        client(
            None,
            Some(&files.path("old", "crt")),
            Some(&files.path(key, "key")),
        )
        .map(drop)
        .map_err(|error| error.to_string())
    };
    assert_eq!(with_key("old"), Ok(()));
    assert!(
        with_key("own")
            .unwrap_err()
            .contains("own.key does not match the certificate")
    );
    let error = files.connect("old", ["old", "old"], "db.test").unwrap_err();
    assert!(
        error.contains("is X.509 version 1") && error.contains("subjectAltName=DNS:HOST"),
        "{error}"
    );
}

#[test]
fn a_renewed_client_certificate_is_used_once_its_key_has_arrived_too() {
    let files = files();
    let [certificate, key] = ["crt", "key"].map(|ending| files.path("own", ending));
    let config = client(None, Some(&certificate), Some(&key)).unwrap();
    let shown = || {
        config
            .client_auth_cert_resolver
            .resolve(&[], &[])
            .unwrap()
            .cert
            .clone()
    };
    let old = certificates(&certificate).unwrap();
    std::fs::copy(files.path("twin", "crt"), &certificate).unwrap();
    assert_eq!(shown(), old);
    std::fs::remove_file(&key).unwrap();
    assert_eq!(shown(), old);
    std::fs::copy(files.path("twin", "key"), &key).unwrap();
    assert_eq!(shown(), certificates(&certificate).unwrap());
}

#[test]
fn each_handshake_trusts_the_authorities_that_ca_file_has_then() {
    let files = files();
    let trusted = files.path("trusted", "crt");
    std::fs::copy(files.path("own", "crt"), &trusted).unwrap();
    let config = client(Some(&trusted), None, None).unwrap();
    let accepts = |name| {
        files
            .connect_with(config.clone(), [name, name], "db.test")
            .is_ok()
    };
    assert_eq!([accepts("own"), accepts("twin")], [true, false]);
    std::fs::write(&trusted, "").unwrap();
    assert_eq!([accepts("own"), accepts("twin")], [true, false]);
    std::fs::copy(files.path("twin", "crt"), &trusted).unwrap();
    assert_eq!([accepts("own"), accepts("twin")], [false, true]);
}

#[test]
fn only_a_client_that_trusts_any_server_accepts_an_unknown_certificate() {
    let files = files();
    let usual = client(None, None, None).unwrap();
    let connect = |config| files.connect_with(config, ["own", "own"], "other.test");
    assert_eq!(connect(trusting_any(&usual)), Ok(()));
    assert!(connect(usual).is_err());
}
