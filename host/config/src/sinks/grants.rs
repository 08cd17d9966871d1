//! Reads a sink's key `grant`, which lists the servers, folders and variables that its plugin may
//! use, and reports what the plugin needs beyond that.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::str::FromStr;

use weir_engine::{Folder, Grants, HostPort, Remedy, TcpGrant};

use crate::catalog::PluginFacts;
use crate::draft::{Draft, under};
use crate::node::PathSegment;
use crate::reach::NamedResources;
use crate::{codes, raw};

/// One entry of `grant.http`.
enum HttpGrant {
    One(HostPort),
    Range(TcpGrant),
}

impl FromStr for HttpGrant {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        text.parse()
            .map(Self::One)
            .or_else(|_| text.parse().map(Self::Range))
    }
}

/// Reads the mapping `grant` at `at`. Returns `None` if any of its keys has an error.
pub(super) fn read_grants(draft: &mut Draft, at: &[PathSegment]) -> Option<Grants> {
    let examples = "`127.0.0.1:8030`, `*.doris.example:8040` or `10.0.3.0/24:8040`";
    let mut http = Vec::new();
    let mut http_ranges = Vec::new();
    for entry in read_hosts(draft, &under(at, "http"), examples) {
        match entry {
            HttpGrant::One(address) => http.push(address),
            HttpGrant::Range(range) => http_ranges.push(range),
        }
    }
    let grants = Grants {
        http,
        http_ranges,
        tcp: read_hosts(
            draft,
            &under(at, "tcp"),
            "`kafka1:9092`, `*.kafka.example:9092` or `10.0.3.0/24:9092`",
        ),
        folders: read_folders(draft, &under(at, "folders")),
        env: read_env(draft, &under(at, "env")),
        ca_file: read_pem_file(draft, at, "ca_file", "certificates"),
        cert_file: read_pem_file(draft, at, "cert_file", "certificates"),
        key_file: read_pem_file(draft, at, "key_file", "a key"),
        ..Grants::default()
    };
    draft.is_valid_at(at).then_some(grants)
}

fn read_hosts<T: FromStr>(draft: &mut Draft, at: &[PathSegment], examples: &str) -> Vec<T> {
    let mut hosts = Vec::new();
    for at in draft.item_paths(at) {
        let Some(text) = draft.value_at::<String>(&at) else {
            continue;
        };
        match text.parse() {
            Ok(host) => hosts.push(host),
            Err(_) => {
                let shown = draft.shown(&at);
                let message = format!("{shown} is not a host name and a port");
                let help = format!("write `host:port` without scheme and path, such as {examples}");
                draft.add_error(&at, codes::CONFIG_BAD_GRANT, message, &help);
            }
        }
    }
    hosts
}

fn read_folders(draft: &mut Draft, at: &[PathSegment]) -> Vec<Folder> {
    let mut folders = Vec::new();
    for (at, guest) in draft.entry_paths(at) {
        if let Some(folder) = draft.value_at(&at) {
            folders.extend(read_folder(draft, &at, guest, folder));
        }
    }
    folders
}

fn read_env(draft: &mut Draft, at: &[PathSegment]) -> BTreeMap<String, String> {
    let mut env = BTreeMap::new();
    for (at, name) in draft.entry_paths(at) {
        if name.is_empty() || name.contains(['=', '\0']) {
            draft.add_error(
                &at,
                codes::CONFIG_BAD_GRANT,
                format!("`{name}` is not a valid variable name"),
                "write `NAME: value`",
            );
        } else if let Some(value) = draft.value_at(&at) {
            env.insert(name, value);
        }
    }
    env
}

/// Reads the path of a PEM file, and checks that the file exists. `holds` names its expected
/// contents in the error's advice.
fn read_pem_file(draft: &mut Draft, at: &[PathSegment], key: &str, holds: &str) -> Option<PathBuf> {
    let path = draft.value_or::<Option<String>>(at, key, None)??;
    let path = draft.absolute(&path);
    if !path.is_file() {
        let at = under(at, key);
        let message = format!("the file {} does not exist", draft.shown_path(&at, &path));
        return draft.refuse(
            &at,
            codes::CONFIG_PATH_MISSING,
            message,
            &format!("write the path of a PEM file with {holds}"),
        );
    }
    Some(path)
}

/// Reads one granted folder. The local folder must exist, and `guest`, its path inside the plugin,
/// must be absolute.
pub(super) fn read_folder(
    draft: &mut Draft,
    at: &[PathSegment],
    guest: String,
    folder: raw::FolderGrant,
) -> Option<Folder> {
    let (path, write, at_path) = match folder {
        raw::FolderGrant::Path(path) => (path, true, at.to_vec()),
        raw::FolderGrant::Full(access) => (access.path, access.write, under(at, "path")),
    };
    if !guest.starts_with('/') || guest.split('/').any(|part| part == ".." || part == ".") {
        let message = format!("`{guest}` must be an absolute path without `.` or `..`");
        return draft.refuse(
            at,
            codes::CONFIG_BAD_GRANT,
            message,
            "write the path inside the plugin, then the local folder, for example `/out: ./out`",
        );
    }
    let host = draft.absolute(&path);
    if !host.is_dir() {
        return draft.refuse_missing_folder(&at_path, &host);
    }
    Some(Folder { guest, host, write })
}

/// Reports the interfaces that a plugin declares and the sink does not grant. Interfaces that the
/// same `grant` line would fix share one error.
pub(super) fn refuse_missing_grants(
    draft: &mut Draft,
    at: &[PathSegment],
    plugin: &str,
    facts: &dyn PluginFacts,
    grants: &Grants,
    named: &NamedResources,
) {
    let mut by_remedy: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for missing in facts
        .missing_grants(grants)
        .into_iter()
        .filter(|missing| missing.declared)
    {
        let why = missing
            .why
            .filter(|why| !why.is_empty())
            .map(|why| format!(" ({why})"))
            .unwrap_or_default();
        let help = match missing.remedy {
            Remedy::Add(line) => format!("add `{}`", named.line().unwrap_or(line)),
            Remedy::NotSupported => "this version of Weir cannot grant that; use another version \
                                     of the plugin"
                .to_owned(),
        };
        by_remedy
            .entry(help)
            .or_default()
            .push(format!("{}{why}", missing.interface));
    }
    let at = if draft.has(at, "grant") {
        under(at, "grant")
    } else {
        at.to_vec()
    };
    for (help, interfaces) in by_remedy {
        let message = format!(
            "plugin {plugin} needs {}, which this sink does not grant",
            interfaces.join(" and ")
        );
        draft.add_error(&at, codes::CONFIG_GRANT_MISSING, message, &help);
    }
}
