//! Lets the catalog sign each request to the store, by Iceberg's "S3 Signer API".

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::json;
use weir_s3::{Request, Server};
use weir_s3_link::{Link, Platform};
use weir_sdk::{Error, ErrorKind};

use crate::catalog::Catalog;
use crate::session::OWN_HEADERS;

pub(crate) struct Signer {
    /// By default, that of the catalog.
    url: Option<String>,
    /// A path below it, or a whole URL.
    endpoint: String,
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
            endpoint: either("signer.endpoint").unwrap_or_else(|| "v1/aws/s3/sign".into()),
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
        let answer = catalog
            .ask(
                link,
                "get a signature for a file of",
                &self.url(catalog),
                Some(&body),
            )
            .map_err(to_s3)?;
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

    fn url(&self, catalog: &Catalog) -> String {
        if Server::parse(&self.endpoint).is_some() {
            return self.endpoint.clone();
        }
        let base = self.url.clone().unwrap_or_else(|| catalog.url());
        format!(
            "{}/{}",
            base.trim_end_matches('/'),
            self.endpoint.trim_start_matches('/')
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
