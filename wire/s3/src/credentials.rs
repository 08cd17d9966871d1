//! The five forms of `credentials`. Nothing is searched for, and no address has a default.

mod file;
mod keyring;
mod login;

use std::fmt;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::Deserialize;

use crate::{BadKey, Server};
pub(crate) use keyring::Keyring;

const FORMS: &str = "write `access_key` and `secret_key`, or `file`, or `role_arn` with \
                     `token_file` and `sts`, or `url`, or `instance_url`";

/// The AWS credentials, in one of five forms: fixed access keys (`access_key`), a credentials file
/// (`file`), a web identity (`role_arn`), a container's credentials endpoint (`url`), or the role
/// of the machine (`instance_url`).
#[derive(Clone, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
pub struct Credentials {
    /// The access key id, for fixed credentials. Set `secret_key` with it.
    #[serde(default)]
    #[schemars(with = "String")]
    access_key: Option<String>,
    /// The secret access key that belongs to `access_key`. Prefer an environment variable:
    /// `${AWS_SECRET_ACCESS_KEY}`.
    #[serde(default)]
    #[schemars(with = "String", extend("writeOnly" = true))]
    secret_key: Option<String>,
    /// The session token, if `access_key` is a temporary access key. Weir cannot renew this token
    /// when it expires.
    #[serde(default)]
    #[schemars(with = "String", extend("writeOnly" = true))]
    session_token: Option<String>,
    /// A credentials file in the format of `~/.aws/credentials`. Weir reads it again every minute.
    #[serde(default)]
    #[schemars(with = "String")]
    file: Option<PathBuf>,
    /// The profile (section) of `file` to use. By default, Weir uses the profile `default`.
    #[serde(default)]
    #[schemars(with = "String")]
    profile: Option<String>,
    /// The ARN of the IAM role to assume with the web identity token in `token_file`. It also needs
    /// `sts`.
    #[serde(default)]
    #[schemars(with = "String")]
    role_arn: Option<String>,
    /// A file with the token that Weir sends to `sts` or `url`. Weir reads the file each time it
    /// requests credentials.
    #[serde(default)]
    #[schemars(with = "String")]
    token_file: Option<PathBuf>,
    /// The URL of the AWS Security Token Service (STS). Required with `role_arn` or `assume_role`.
    #[serde(default)]
    #[schemars(with = "String", extend("examples" = ["https://sts.eu-west-1.amazonaws.com"]))]
    sts: Option<String>,
    /// The URL of a container credentials endpoint, from which Weir requests temporary access keys.
    #[serde(default)]
    #[schemars(with = "String")]
    url: Option<String>,
    /// The URL of the instance metadata service (IMDSv2), without a path. Weir then uses the IAM
    /// role of the machine.
    #[serde(default)]
    #[schemars(with = "String")]
    instance_url: Option<String>,
    /// The ARN of an IAM role that Weir assumes with the other credentials here, for example to
    /// access a bucket of another account. It works with every form of credentials, and needs
    /// `sts`.
    #[serde(default)]
    #[schemars(with = "String")]
    assume_role: Option<String>,
    /// The external id, if the trust policy of the role in `assume_role` requires one.
    #[serde(default)]
    #[schemars(with = "String")]
    external_id: Option<String>,
}

/// Checked [`Credentials`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    Fixed(Keys),
    File {
        path: PathBuf,
        profile: String,
    },
    WebIdentity {
        role_arn: String,
        token_file: PathBuf,
        sts: Url,
    },
    Container {
        url: Url,
        token_file: Option<PathBuf>,
    },
    Instance(Server),
    Assumed {
        base: Box<Source>,
        role_arn: String,
        external_id: Option<String>,
        sts: Url,
        region: String,
    },
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Url {
    pub(crate) server: Server,
    /// A container's agent takes it as a secret.
    path: String,
}

/// What signs a request.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Keys {
    pub(crate) access: String,
    pub(crate) secret: String,
    pub(crate) token: Option<String>,
}

impl Credentials {
    /// The JSON Schema, for a configuration that writes its own by hand.
    pub fn schema() -> serde_json::Value {
        let mut schema = Self::json_schema(&mut Default::default()).to_value();
        let keys = schema
            .get_mut("properties")
            .and_then(|keys| keys.as_object_mut())
            .into_iter()
            .flatten();
        keys.filter_map(|(_, key)| key.as_object_mut())
            .for_each(|key| drop(key.remove("default")));
        schema
    }

    /// Lets a relative file start at a folder.
    pub fn in_folder(self, folder: &Path) -> Self {
        Self {
            file: self.file.map(|file| folder.join(file)),
            token_file: self.token_file.map(|file| folder.join(file)),
            ..self
        }
    }

    /// Whether keys may come over TLS.
    pub fn uses_tls(&self) -> bool {
        [&self.sts, &self.url, &self.instance_url]
            .into_iter()
            .any(|url| {
                url.as_deref()
                    .and_then(Server::parse)
                    .is_some_and(|(server, _)| server.https)
            })
    }

    /// `region` is the bucket's.
    pub(crate) fn check(&self, region: &str) -> Result<Source, BadKey> {
        let (role_arn, sts) = match self {
            Self {
                assume_role: None,
                external_id: None,
                ..
            } => return self.form(),
            Self {
                assume_role: Some(role),
                sts: Some(sts),
                ..
            } => (role.clone(), Url::parse("sts", sts)?),
            _ => {
                return Err(BadKey::new(
                    "credentials",
                    "the role to assume is incomplete",
                    "write both `assume_role` and `sts`",
                ));
            }
        };
        let region = match sts.server.host.split('.').collect::<Vec<_>>().as_slice() {
            ["sts", "amazonaws", ..] => "us-east-1",
            ["sts" | "sts-fips", own, "amazonaws", ..] => own,
            _ => region,
        };
        let base = Self {
            sts: self.role_arn.as_ref().and(self.sts.clone()),
            ..self.clone()
        }
        .form()?
        .into();
        Ok(Source::Assumed {
            base,
            role_arn,
            external_id: self.external_id.clone(),
            region: region.to_owned(),
            sts,
        })
    }

    fn form(&self) -> Result<Source, BadKey> {
        let bad = |problem: &str| BadKey::new("credentials", problem, FORMS);
        let (source, keys): (_, &[&str]) = match self {
            Self {
                access_key: Some(access),
                secret_key: Some(secret),
                ..
            } => {
                let keys =
                    Keys::new(access, secret, self.session_token.as_deref()).ok_or_else(|| {
                        BadKey::new(
                            "credentials",
                            "a value under `credentials` is empty or has invalid characters",
                            "copy it again",
                        )
                    })?;
                (
                    Source::Fixed(keys),
                    &["access_key", "secret_key", "session_token"],
                )
            }
            Self {
                file: Some(path),
                profile,
                ..
            } => (
                Source::File {
                    path: path.clone(),
                    profile: profile.as_deref().unwrap_or("default").to_owned(),
                },
                &["file", "profile"],
            ),
            Self {
                role_arn: Some(role_arn),
                token_file: Some(file),
                sts: Some(sts),
                ..
            } => {
                let source = Source::WebIdentity {
                    role_arn: role_arn.clone(),
                    token_file: file.clone(),
                    sts: Url::parse("sts", sts)?,
                };
                (source, &["role_arn", "token_file", "sts"])
            }
            Self {
                url: Some(url),
                token_file,
                ..
            } => (
                Source::Container {
                    url: Url::parse("url", url)?,
                    token_file: token_file.clone(),
                },
                &["url", "token_file"],
            ),
            Self {
                instance_url: Some(url),
                ..
            } => match Url::parse("instance_url", url)? {
                Url { server, path } if path == "/" => {
                    (Source::Instance(server), &["instance_url"])
                }
                _ => {
                    return Err(BadKey::new(
                        "credentials",
                        "`instance_url` has a path",
                        "write only `http://` and the address",
                    ));
                }
            },
            _ => return Err(bad("`credentials` is incomplete")),
        };
        match self.given().find(|key| !keys.contains(key)) {
            Some(other) => Err(bad(&format!(
                "`{other}` and `{}` belong to different forms of `credentials`",
                keys.first().unwrap_or(&"")
            ))),
            None => Ok(source),
        }
    }

    fn given(&self) -> impl Iterator<Item = &'static str> {
        let all = [
            ("access_key", self.access_key.is_some()),
            ("secret_key", self.secret_key.is_some()),
            ("session_token", self.session_token.is_some()),
            ("file", self.file.is_some()),
            ("profile", self.profile.is_some()),
            ("role_arn", self.role_arn.is_some()),
            ("token_file", self.token_file.is_some()),
            ("sts", self.sts.is_some()),
            ("url", self.url.is_some()),
            ("instance_url", self.instance_url.is_some()),
        ];
        all.into_iter()
            .filter(|(_, is_given)| *is_given)
            .map(|(key, _)| key)
    }
}

impl Source {
    pub(crate) fn is_renewable(&self) -> bool {
        !matches!(self, Self::Fixed(_))
    }

    pub(crate) fn in_folder(mut self, folder: &Path) -> Self {
        if let Self::File { path, .. }
        | Self::WebIdentity {
            token_file: path, ..
        }
        | Self::Container {
            token_file: Some(path),
            ..
        } = &mut self
        {
            *path = folder.join(&path);
        } else if let Self::Assumed { base, .. } = &mut self {
            **base = base.clone().in_folder(folder);
        }
        self
    }
}

impl Url {
    fn parse(key: &str, url: &str) -> Result<Self, BadKey> {
        let remedy = "write a whole URL that begins with `http://` or `https://`";
        let (server, path) = Server::parse(url)
            .ok_or_else(|| BadKey::new("credentials", format!("`{key}` is not a URL"), remedy))?;
        Ok(Self {
            server,
            path: if path.is_empty() { "/" } else { path }.to_owned(),
        })
    }
}

impl Keys {
    /// `None` if a header cannot carry them. A file or a variable often ends with a line feed, and an
    /// unset variable gives an empty token.
    fn new(access: &str, secret: &str, token: Option<&str>) -> Option<Self> {
        let access = access.trim();
        let secret = secret.trim();
        let token = token.map(str::trim).filter(|token| !token.is_empty());
        let is_valid =
            is_header_word(access) && !secret.is_empty() && token.is_none_or(is_header_word);
        is_valid.then(|| Self {
            access: access.to_owned(),
            secret: secret.to_owned(),
            token: token.map(str::to_owned),
        })
    }

    pub(crate) fn secrets(&self) -> impl Iterator<Item = &str> {
        [self.secret.as_str()]
            .into_iter()
            .chain(self.token.as_deref())
    }
}

fn is_header_word(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic())
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.given()).finish()
    }
}

impl fmt::Debug for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Url")
            .field("server", &self.server)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Keys").finish_non_exhaustive()
    }
}
