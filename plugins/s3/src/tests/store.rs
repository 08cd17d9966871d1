//! A bucket in memory, behind S3's HTTP interface.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use percent_encoding::percent_decode_str;
use weir_sdk::http::{Answer, Call};

/// A request of the sink, by its name in S3's manual.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    GetObject,
    PutObject,
    CreateUpload,
    UploadPart,
    ListParts,
    CompleteUpload,
    AbortUpload,
}

#[derive(Debug, Clone)]
pub(super) struct Request {
    pub(super) action: Action,
    /// Decoded once, and below the bucket.
    pub(super) key: String,
    pub(super) headers: BTreeMap<String, String>,
    pub(super) body: Vec<u8>,
    query: BTreeMap<String, String>,
}

impl Request {
    pub(super) fn of(call: &Call) -> Self {
        let decode = |text: &str| percent_decode_str(text).decode_utf8().unwrap().into_owned();
        let (path, query) = call.path.split_once('?').unwrap_or((&call.path, ""));
        let pairs = query
            .split('&')
            .map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        let query: BTreeMap<_, _> = pairs
            .map(|(name, value)| (name.to_owned(), decode(value)))
            .collect();
        let action = match (call.method.as_str(), query.contains_key("uploadId")) {
            ("GET", false) => Action::GetObject,
            ("PUT", false) => Action::PutObject,
            ("POST", false) => Action::CreateUpload,
            ("PUT", true) => Action::UploadPart,
            ("GET", true) => Action::ListParts,
            ("POST", true) => Action::CompleteUpload,
            ("DELETE", true) => Action::AbortUpload,
            (method, _) => panic!("the sink has no right to {method} {path}"),
        };
        let headers = call
            .headers
            .iter()
            .map(|(name, value)| (name.to_lowercase(), value.clone()))
            .collect();
        Self {
            action,
            key: decode(path.strip_prefix("/lake/").unwrap()),
            headers,
            body: call.body.bytes().to_vec(),
            query,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Store {
    pub(super) objects: BTreeMap<String, Vec<u8>>,
    /// The parts of each upload, by its id.
    pub(super) uploads: BTreeMap<String, BTreeMap<u32, Vec<u8>>>,
    /// Each file that was ever visible.
    pub(super) published: Vec<(String, Vec<u8>)>,
    /// Whether an upload that is gone is listed as one without parts, as SeaweedFS does.
    pub(super) lists_dead_uploads: bool,
    /// A header whose condition is not checked.
    pub(super) ignores: &'static str,
    created: u32,
}

impl Store {
    pub(super) fn answer(&mut self, request: &Request) -> Answer {
        let id = request.query.get("uploadId").cloned().unwrap_or_default();
        match (request.action, self.uploads.get_mut(&id)) {
            (Action::GetObject, _) => self.get(request),
            (Action::PutObject, _) => self.put(request),
            (Action::CreateUpload, _) => {
                self.created += 1;
                let id = format!("u{:05}+/=", self.created);
                self.uploads.insert(id.clone(), BTreeMap::new());
                xml(
                    200,
                    format!(
                        "<InitiateMultipartUploadResult><UploadId>{id}</UploadId></\
                         InitiateMultipartUploadResult>"
                    ),
                )
            }
            (Action::ListParts, None) if self.lists_dead_uploads => {
                listing(&BTreeMap::new(), request)
            }
            (_, None) => failure(404, "NoSuchUpload"),
            (Action::UploadPart, Some(parts)) => {
                parts.insert(
                    request.query["partNumber"].parse().unwrap(),
                    request.body.clone(),
                );
                tagged(&request.body, Vec::new())
            }
            (Action::ListParts, Some(parts)) => listing(parts, request),
            (Action::CompleteUpload, Some(_)) => self.complete(request, &id),
            (Action::AbortUpload, Some(_)) => {
                self.uploads.remove(&id);
                Answer {
                    status: 204,
                    ..Answer::default()
                }
            }
        }
    }

    fn get(&self, request: &Request) -> Answer {
        match self.objects.get(&request.key) {
            None => failure(404, "NoSuchKey"),
            Some(bytes) if request.headers.contains_key("range") => {
                let mut answer = Answer {
                    status: 206,
                    ..tagged(bytes, bytes[..1].to_vec())
                };
                answer
                    .headers
                    .push(("content-range".into(), format!("bytes 0-0/{}", bytes.len())));
                answer
            }
            Some(bytes) => tagged(bytes, bytes.clone()),
        }
    }

    fn put(&mut self, request: &Request) -> Answer {
        let condition = |name: &str| request.headers.get(name).filter(|_| name != self.ignores);
        match (
            self.objects.get(&request.key),
            condition("if-match"),
            condition("if-none-match"),
        ) {
            (Some(_), _, Some(_)) => failure(412, "PreconditionFailed"),
            (Some(bytes), Some(wanted), _) if *wanted != tag(bytes) => {
                failure(412, "PreconditionFailed")
            }
            (None, Some(_), _) => failure(404, "NoSuchKey"),
            _ => {
                self.objects
                    .insert(request.key.clone(), request.body.clone());
                tagged(&request.body, Vec::new())
            }
        }
    }

    /// Like S3, it takes any subset of the parts. Like R2, it demands parts of one size.
    fn complete(&mut self, request: &Request, id: &str) -> Answer {
        let list = String::from_utf8(request.body.clone())
            .unwrap()
            .replace("&quot;", "\"")
            .replace("&#34;", "\"");
        let mut parts = Vec::new();
        for entry in list.split("<Part>").skip(1) {
            let number: u32 = entry
                .split_once("<PartNumber>")
                .unwrap()
                .1
                .split_once('<')
                .unwrap()
                .0
                .parse()
                .unwrap();
            match self.uploads[id]
                .get(&number)
                .filter(|part| entry.contains(&tag(part)))
            {
                Some(part) => parts.push(part.clone()),
                None => return failure(400, "InvalidPart"),
            }
        }
        let (last, others) = parts.split_last().unwrap();
        assert!(
            others
                .iter()
                .all(|part| part.len() == parts[0].len() && part.len() >= last.len()),
            "the parts differ in size"
        );
        self.uploads.remove(id);
        self.objects.insert(request.key.clone(), parts.concat());
        self.published.push((request.key.clone(), parts.concat()));
        xml(
            200,
            "<CompleteMultipartUploadResult><ETag>\"1-1\"</ETag></CompleteMultipartUploadResult>"
                .into(),
        )
    }

    /// A reader takes all visible files. Returns how many.
    pub(super) fn take_files(&mut self) -> usize {
        self.objects
            .extract_if(.., |key, _| !key.contains("/_weir/"))
            .count()
    }

    /// The lines of all files that were ever visible, sorted.
    pub(super) fn records(&self) -> Vec<String> {
        let texts = self
            .published
            .iter()
            .map(|(_, bytes)| str::from_utf8(bytes).unwrap());
        let mut records: Vec<String> = texts.flat_map(str::lines).map(str::to_owned).collect();
        records.sort();
        records
    }

    /// The parts that wait in uploads, and cost money.
    pub(super) fn parts(&self) -> usize {
        self.uploads.values().map(BTreeMap::len).sum()
    }
}

pub(super) fn failure(status: u16, code: &str) -> Answer {
    xml(
        status,
        format!("<Error><Code>{code}</Code><Message>as the test wants</Message></Error>"),
    )
}

fn xml(status: u16, text: String) -> Answer {
    Answer {
        status,
        body: text.into(),
        ..Answer::default()
    }
}

/// A page has two parts.
fn listing(parts: &BTreeMap<u32, Vec<u8>>, request: &Request) -> Answer {
    let entry = |(number, part): (&u32, &Vec<u8>)| {
        format!(
            "<Part><PartNumber>{number}</PartNumber><ETag>{}</ETag><Size>{}</Size></Part>",
            tag(part),
            part.len()
        )
    };
    let mut rest = parts.range(
        request
            .query
            .get("part-number-marker")
            .map_or(0, |last| last.parse().unwrap())
            + 1..,
    );
    let page: String = rest.by_ref().take(2).map(entry).collect();
    xml(
        200,
        format!(
            "<ListPartsResult><IsTruncated>{}</IsTruncated>{page}</ListPartsResult>",
            rest.next().is_some()
        ),
    )
}

fn tagged(content: &[u8], body: Vec<u8>) -> Answer {
    Answer {
        status: 200,
        headers: vec![("etag".into(), tag(content))],
        body,
        is_cut: false,
    }
}

fn tag(content: &[u8]) -> String {
    format!(
        "\"{:x}\"",
        BuildHasherDefault::<DefaultHasher>::default().hash_one(content)
    )
}
