//! Signs for services of AWS other than S3, with the same credentials: catalogs of Iceberg, and the
//! brokers of MSK.

use data_encoding::BASE64URL_NOPAD;

use crate::credentials::{Keyring, Keys, Source};
use crate::http::is_word;
use crate::sign::{Scope, hash, presign, sign_for};
use crate::{BadKey, Credentials, Error, Request, Server, Transport};

/// As in AWS's own signers.
const MSK_LIFE_S: u32 = 900;

/// It keeps the current keys, and renews them as a [`Client`](crate::Client) does.
pub struct Signer {
    source: Source,
    region: String,
    keyring: Keyring,
    /// That of the last keys.
    serial: u64,
}

impl Signer {
    /// It reads no file and sends nothing.
    pub fn new(credentials: &Credentials, region: &str) -> Result<Self, BadKey> {
        if !is_word(region, "-") {
            return Err(BadKey::new(
                "region",
                "`region` is not the name of a region",
                "write for example `region: eu-west-1`",
            ));
        }
        Ok(Self {
            source: credentials.check(region)?,
            region: region.to_owned(),
            keyring: Keyring::default(),
            serial: 0,
        })
    }

    /// Signs the headers and the body. The query must be sorted.
    pub fn sign(
        &mut self,
        transport: &impl Transport,
        service: &str,
        request: &mut Request,
    ) -> Result<(), Error> {
        let keys = self.keys(transport)?;
        let payload = hash(&request.body);
        sign_for(
            service,
            request,
            &payload,
            &keys,
            &self.region,
            transport.now(),
        );
        Ok(())
    }

    /// The bearer token for MSK's IAM login. It is a signed URL, which Weir hands to the broker.
    pub fn msk_token(&mut self, transport: &impl Transport) -> Result<String, Error> {
        let keys = self.keys(transport)?;
        let server = Server {
            https: true,
            host: format!("kafka.{}.amazonaws.com", self.region),
            port: 443,
        };
        let url = presign(
            &server,
            "kafka-cluster:Connect",
            MSK_LIFE_S,
            &keys,
            &Scope::new("kafka-cluster", &self.region, transport.now()),
        );
        Ok(BASE64URL_NOPAD.encode(format!("{url}&User-Agent=weir").as_bytes()))
    }

    /// Call it after a refusal. The next signature then has new keys.
    pub fn doubt(&self) {
        self.keyring.doubt(self.serial);
    }

    fn keys(&mut self, transport: &impl Transport) -> Result<Keys, Error> {
        let (keys, serial) = self.keyring.keys(&self.source, transport)?;
        self.serial = serial;
        Ok(keys)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::time::{Duration, SystemTime, UNIX_EPOCH};

    use super::*;
    use crate::{Method, Response};

    struct Noon;

    impl Transport for Noon {
        fn exchange(&self, _: &Request) -> Result<Response, Error> {
            Err(Error::refused("fixed keys need no request"))
        }

        fn now(&self) -> SystemTime {
            UNIX_EPOCH + Duration::from_secs(1_772_366_400)
        }
    }

    fn signer(token: &str) -> Signer {
        let keys = serde_json::json!({ "access_key": "KEYOFTHETESTS", "secret_key": "SecretOfTheTests", "session_token": token });
        Signer::new(&serde_json::from_value(keys).unwrap(), "eu-west-1").unwrap()
    }

    /// The signatures are those of aws-msk-iam-sasl-signer-python 1.0.2, for the same keys and
    /// time.
    #[test]
    fn the_token_for_msk_has_the_url_that_the_library_of_aws_signs() {
        for (session, pair, signature) in [
            (
                "",
                "",
                "af7f8da39a6fd11d4317fea795f87cf8d037318dda2f45595f126d6f611f9233",
            ),
            (
                "a/token+of=tests",
                "&X-Amz-Security-Token=a%2Ftoken%2Bof%3Dtests",
                "21971727f1c37cfada5bd7f0cd38c7219fb81013d36428cb8dc0138928d19895",
            ),
        ] {
            let url = format!(
                "https://kafka.eu-west-1.amazonaws.com/?Action=kafka-cluster%3AConnect&X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=\
                 KEYOFTHETESTS%2F20260301%2Feu-west-1%2Fkafka-cluster%2Faws4_request&X-Amz-Date=20260301T120000Z&X-Amz-Expires=900{pair}\
                 &X-Amz-SignedHeaders=host&X-Amz-Signature={signature}&User-Agent=weir"
            );
            assert_eq!(
                signer(session).msk_token(&Noon),
                Ok(BASE64URL_NOPAD.encode(url.as_bytes()))
            );
        }
    }

    /// The signature is that of botocore 1.45.8.
    #[test]
    fn the_path_of_a_catalog_is_encoded_twice() {
        let (server, path) =
            Server::parse("https://s3tables.example/iceberg/v1/arn%3Aaws%2Flake/namespaces/a%1Fb/tables?snapshots=refs").unwrap();
        let mut request = Request::new(Method::Post, &server, path.to_owned(), "{}".into());
        request.add("content-type", "application/json");
        signer("").sign(&Noon, "s3tables", &mut request).unwrap();
        assert!(
            request
                .headers
                .pop()
                .unwrap()
                .1
                .ends_with("=9ab50e704ade14bd41017cc2c27c3944838f1358ddf812a23217e50a6bc19ed2")
        );
    }
}
