//! Gets keys from their source. Every refusal counts as temporary, because a token or a role may be
//! late.

use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use serde_json::Value;
use weir_formats::time::{self, TimeZone};

use super::{Keys, Source, Url, file, is_header_word};
use crate::http::{encode_pairs, is_word};
use crate::refusal::Refusal;
use crate::sign::{hash, sign_for};
use crate::{Error, ErrorKind, Method, Request, Server, Transport, xml};

const ROLES: &str = "/latest/meta-data/iam/security-credentials/";

pub(super) struct Session {
    pub(super) keys: Keys,
    pub(super) ends: Option<SystemTime>,
}

pub(super) fn session(source: &Source, transport: &impl Transport) -> Result<Session, Error> {
    match source {
        Source::Fixed(keys) => Ok(Session {
            keys: keys.clone(),
            ends: None,
        }),
        Source::File { path, profile } => Ok(Session {
            keys: file::keys(transport, path, profile)?,
            ends: None,
        }),
        Source::WebIdentity {
            role_arn,
            token_file,
            sts,
        } => web_identity(transport, role_arn, token_file, sts),
        Source::Container { url, token_file } => container(transport, url, token_file.as_deref()),
        Source::Instance(server) => instance(transport, server),
        Source::Assumed {
            base,
            role_arn,
            external_id,
            sts,
            region,
        } => {
            let keys = session(base, transport)?.keys;
            let form = role_form(
                "AssumeRole",
                role_arn,
                external_id.as_deref().map(|id| ("ExternalId", id)),
            );
            let payload = hash(form.as_bytes());
            let mut request = post(sts, form);
            sign_for(
                "sts",
                &mut request,
                &payload,
                &keys,
                region,
                transport.now(),
            );
            let advice = "Check `assume_role`, `external_id`, and the role's trust policy";
            Session::from_xml(
                &ask(
                    transport,
                    request,
                    &keys.secrets().collect::<Vec<_>>(),
                    advice,
                )?,
                "AssumeRoleResponse",
            )
        }
    }
}

/// AssumeRoleWithWebIdentity, which needs no signature. The token goes in the body, which no log
/// shows.
fn web_identity(
    transport: &impl Transport,
    role_arn: &str,
    token_file: &Path,
    sts: &Url,
) -> Result<Session, Error> {
    let token = file::token(transport, token_file)?;
    let request = post(
        sts,
        role_form(
            "AssumeRoleWithWebIdentity",
            role_arn,
            Some(("WebIdentityToken", &token)),
        ),
    );
    let body = ask(
        transport,
        request,
        &[&token],
        "Check `role_arn`, the role's trust policy, and the token in `token_file`",
    )?;
    Session::from_xml(&body, "AssumeRoleWithWebIdentityResponse")
}

fn role_form(action: &str, role_arn: &str, more: Option<(&str, &str)>) -> String {
    encode_pairs(
        &[
            &[
                ("Action", action),
                ("Version", "2011-06-15"),
                ("RoleArn", role_arn),
                ("RoleSessionName", "weir"),
            ],
            more.as_slice(),
        ]
        .concat(),
    )
}

fn post(sts: &Url, form: String) -> Request {
    let mut request = Request::new(Method::Post, &sts.server, sts.path.clone(), form.into());
    request.add("content-type", "application/x-www-form-urlencoded");
    request
}

/// The agent of ECS, or of EKS Pod Identity.
fn container(
    transport: &impl Transport,
    url: &Url,
    token_file: Option<&Path>,
) -> Result<Session, Error> {
    let token = token_file
        .map(|path| file::token(transport, path))
        .transpose()?;
    let mut request = Request::new(Method::Get, &url.server, url.path.clone(), Bytes::new());
    if let Some(token) = &token {
        request.add("authorization", token);
    }
    let body = ask(
        transport,
        request,
        token.as_deref().as_slice(),
        "Check `url` and `token_file`, and that the container has a role",
    )?;
    Session::from_json(&body).ok_or_else(|| no_keys("url"))
}

/// IMDSv2: a token, the name of the role, and then its keys.
fn instance(transport: &impl Transport, server: &Server) -> Result<Session, Error> {
    let mut request = Request::new(
        Method::Put,
        server,
        "/latest/api/token".to_owned(),
        Bytes::new(),
    );
    request.add("x-aws-ec2-metadata-token-ttl-seconds", 60);
    let token =
        ask(transport, request, &[], "Check `instance_url`").map_err(|error| match error.kind {
            ErrorKind::Unavailable => Error::unavailable(format!(
                "{error}. In a container, the instance metadata service needs a hop limit of 2"
            )),
            ErrorKind::Refused => error,
        })?;
    let token = str::from_utf8(token.trim_ascii())
        .ok()
        .filter(|token| is_header_word(token))
        .ok_or_else(|| no_keys("instance_url"))?;
    let get = |role: &str| {
        let mut request = Request::new(Method::Get, server, format!("{ROLES}{role}"), Bytes::new());
        request.add("x-aws-ec2-metadata-token", token);
        ask(
            transport,
            request,
            &[token],
            "Check that the machine has a role",
        )
    };
    let roles = get("")?;
    // IAM allows these marks in a role's name.
    let role = str::from_utf8(&roles)
        .ok()
        .and_then(|roles| roles.lines().next())
        .filter(|role| is_word(role, "+=,.@_-"));
    Session::from_json(&get(role.ok_or_else(|| no_keys("instance_url"))?)?)
        .ok_or_else(|| no_keys("instance_url"))
}

fn ask(
    transport: &impl Transport,
    request: Request,
    secrets: &[&str],
    advice: &str,
) -> Result<Vec<u8>, Error> {
    let request = Request {
        is_login: true,
        ..request
    };
    let response = transport.exchange(&request)?;
    if response.is_success() {
        return Ok(response.body);
    }
    Err(Error::unavailable(format!(
        "{} responds with {}. {advice}",
        request.server.address(),
        Refusal::of(&response).quote(secrets)
    )))
}

fn no_keys(key: &str) -> Error {
    Error::unavailable(format!(
        "the response from `{key}` contains no access keys; check that URL"
    ))
}

impl Session {
    fn from_xml(body: &[u8], root: &str) -> Result<Self, Error> {
        xml::read(body, root, |root| {
            Self::read("SessionToken", |name| xml::text(root, name))
        })
        .ok_or_else(|| no_keys("sts"))
    }

    fn from_json(body: &[u8]) -> Option<Self> {
        let answer: Value = serde_json::from_slice(body).ok()?;
        Self::read("Token", |name| answer.get(name)?.as_str())
    }

    /// The services differ only in their name for the token.
    fn read<'a>(token: &str, field: impl Fn(&str) -> Option<&'a str>) -> Option<Self> {
        let keys = Keys::new(
            field("AccessKeyId")?,
            field("SecretAccessKey")?,
            field(token),
        )?;
        let ms = field("Expiration")
            .and_then(|text| time::read(text.as_bytes(), &TimeZone::default(), None).ok())
            .map(|time| time.ms);
        Some(Self {
            keys,
            ends: ms
                .and_then(|ms| UNIX_EPOCH.checked_add(Duration::from_millis(ms.try_into().ok()?))),
        })
    }
}
