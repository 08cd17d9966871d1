//! Lets the catalog sign each request to the store, by the remote signing of the REST
//! specification, or by its predecessor, the "S3 Signer API".

use std::cell::Cell;
use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Value, json};
use weir_s3::{Request, Server};
use weir_s3_link::{Link, Platform};
use weir_sdk::http::Answer;
use weir_sdk::{Error, ErrorKind};

use crate::catalog::Catalog;
use crate::session::{OWN_HEADERS, is_header};

/// The default endpoint of the S3 Signer API.
const OLD_ENDPOINT: &str = "v1/aws/s3/sign";

/// A table's `remote-signing-config`: what each request to the signer must contain.
#[derive(Default, Deserialize)]
pub(crate) struct SigningConfig {
    properties: Option<BTreeMap<String, String>>,
    headers: Option<BTreeMap<String, Vec<String>>>,
}

pub(crate) struct Signer {
    /// By default, that of the catalog.
    url: Option<String>,
    /// A path below it, or a whole URL.
    endpoint: Option<String>,
    /// Whether the catalog has turned out to have only [`OLD_ENDPOINT`].
    is_old: Cell<bool>,
    region: String,
}

#[derive(Deserialize)]
struct Signed {
    uri: String,
    headers: BTreeMap<String, Vec<String>>,
}

impl Signer {
    /// `None` unless the catalog's settings offer one. Catalogs use the words of Java or those of
    /// pyiceberg.
    pub(crate) fn of(told: impl Fn(&str) -> Option<String>, region: Option<&str>) -> Option<Self> {
        let is_offered = told("s3.remote-signing-enabled")
            .map_or_else(|| told("s3.signer").is_some(), |flag| flag == "true");
        let either = |key: &str| told(key).or_else(|| told(&format!("s3.{key}")));
        is_offered.then(|| Self {
            url: either("signer.uri"),
            endpoint: either("signer.endpoint"),
            is_old: Cell::new(false),
            region: region.unwrap_or("us-east-1").to_owned(),
        })
    }

    pub(crate) fn sign(
        &self,
        catalog: &mut Catalog,
        link: &Link<impl Platform>,
        mut request: Request,
    ) -> Result<Request, weir_s3::Error> {
        let mut headers: BTreeMap<_, _> = request
            .headers
            .drain(..)
            .map(|(name, value)| (name, vec![value]))
            .collect();
        headers.insert("host".into(), vec![request.server.authority()]);
        headers.insert(
            "x-amz-content-sha256".into(),
            vec!["UNSIGNED-PAYLOAD".into()],
        );
        let uri = format!("{}{}", request.server, request.path);
        let body = json!({ "region": self.region, "method": request.method.name(), "uri": uri, "headers": headers });
        let answer = self.ask(catalog, link, body).map_err(to_s3)?;
        let signed: Signed =
            serde_json::from_slice(&answer.body).map_err(|_| to_s3(catalog.strange()))?;
        let (server, path) = Server::parse(&signed.uri).ok_or_else(|| to_s3(catalog.strange()))?;
        headers.extend(
            signed
                .headers
                .into_iter()
                .map(|(name, values)| (name.to_lowercase(), values)),
        );
        headers.retain(|name, _| !OWN_HEADERS.contains(&&**name));
        let mut request = Request::new(request.method, &server, path.to_owned(), request.body);
        request.headers.extend(
            headers
                .into_iter()
                .map(|(name, values)| (name, values.join(","))),
        );
        Ok(request)
    }

    /// Asks the endpoint that the catalog names. If it names none, this asks the table's endpoint,
    /// and then the old default.
    fn ask(
        &self,
        catalog: &mut Catalog,
        link: &Link<impl Platform>,
        mut body: Value,
    ) -> Result<Answer, Error> {
        if let Some((properties, body)) = catalog
            .signing
            .properties
            .as_ref()
            .zip(body.as_object_mut())
        {
            body.insert("properties".into(), json!(properties));
        }
        let headers = Vec::from_iter(
            catalog
                .signing
                .headers
                .iter()
                .flatten()
                .map(|(name, values)| (name.to_lowercase(), values.join(",")))
                .filter(|(name, value)| is_header(name, value)),
        );
        let ask = |catalog: &mut Catalog, url: &str| {
            catalog.ask_with_headers(
                link,
                "get a signature for a file of",
                url,
                Some(&body),
                headers.clone(),
            )
        };
        if self.endpoint.is_some() || self.url.is_some() || self.is_old.get() {
            let url = self.named_url(catalog);
            return ask(catalog, &url);
        }
        // The REST specification has the table's requests signed at this URL.
        let url = catalog.table_url(link)? + "/sign";
        ask(catalog, &url).or_else(|error| {
            // A catalog without this route may respond with any error, and without a JSON body.
            let url = self.named_url(catalog);
            ask(catalog, &url)
                .inspect(|_| self.is_old.set(true))
                .map_err(|old| {
                    if error.code == "404" && old.code != "404" {
                        old
                    } else {
                        error
                    }
                })
        })
    }

    fn named_url(&self, catalog: &Catalog) -> String {
        let endpoint = self.endpoint.as_deref().unwrap_or(OLD_ENDPOINT);
        if Server::parse(endpoint).is_some() {
            return endpoint.to_owned();
        }
        let base = self.url.clone().unwrap_or_else(|| catalog.url());
        format!(
            "{}/{}",
            base.trim_end_matches('/'),
            endpoint.trim_start_matches('/')
        )
    }
}

fn to_s3(error: Error) -> weir_s3::Error {
    let kind = if error.kind == ErrorKind::Unavailable {
        weir_s3::ErrorKind::Unavailable
    } else {
        weir_s3::ErrorKind::Refused
    };
    weir_s3::Error {
        kind,
        code: error.code,
        message: error.message,
    }
}
