use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};

use super::*;
use crate::credentials::Keys;
use crate::sign::sign;

fn request<T>(keys: Value, mut call: Call<T>) -> Request {
    client(keys).sign(&World::default(), &mut call).unwrap()
}

/// From "Signature Calculations for the Authorization Header" in the reference of Amazon S3.
#[test]
fn amazons_examples_get_their_signatures() {
    let keys = Keys {
        access: "AKIAIOSFODNN7EXAMPLE".to_owned(),
        secret: SECRET.to_owned(),
        token: None,
    };
    let server = Server::parse("https://examplebucket.s3.amazonaws.com:443")
        .unwrap()
        .0;
    for (path, range, signature) in [
        (
            "/test.txt",
            Some("bytes=0-9"),
            "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41",
        ),
        (
            "/?lifecycle=",
            None,
            "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543",
        ),
        (
            "/?max-keys=2&prefix=J",
            None,
            "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7",
        ),
    ] {
        let mut request = Request::new(Method::Get, &server, path.to_owned(), Bytes::new());
        request
            .headers
            .extend(range.map(|range| ("range".to_owned(), range.to_owned())));
        sign(
            &mut request,
            &HEXLOWER.encode(&Sha256::digest("")),
            &keys,
            "us-east-1",
            UNIX_EPOCH + START,
        );
        let found = header(&request, "authorization").unwrap();
        assert!(
            found.starts_with(
                "AWS4-HMAC-SHA256 \
                 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request, "
            ),
            "{found}"
        );
        assert!(found.ends_with(signature), "{path}: {found}");
    }
}

#[test]
fn names_are_encoded_once_and_queries_are_sorted() {
    assert_eq!(
        request(json!({}), Call::get("dt=1/a%2Fb+c &ü?#~")).path,
        "/weir/dt%3D1/a%252Fb%2Bc%20%26%C3%BC%3F%23~"
    );
    assert_eq!(
        request(json!({}), Call::create_upload("a")).path,
        "/weir/a?uploads="
    );
    assert_eq!(
        request(json!({}), Call::upload_part(UPLOAD, 2, "x".into())).path,
        "/weir/a?partNumber=2&uploadId=u%2B%2F%3D"
    );
    assert_eq!(
        request(json!({}), Call::list("a b/", Some("t="))).path,
        "/?continuation-token=t%3D&list-type=2&prefix=weir%2Fa%20b%2F"
    );
    assert_eq!(
        request(
            json!({ "endpoint": "http://store.test" }),
            Call::list("", None)
        )
        .path,
        "/lake?list-type=2&prefix=weir%2F"
    );
}

#[test]
fn a_key_that_a_store_would_refuse_or_change_is_not_sent() {
    for name in ["a//b", "a/../b", "./a", "", &"a".repeat(1020)] {
        let (answer, tries) = outcome(Call::get(name), object(""));
        assert_eq!(
            (answer.unwrap_err().kind, tries),
            (ErrorKind::Refused, 0),
            "{name}"
        );
    }
}

#[test]
fn a_body_has_a_length_and_a_signed_checksum() {
    let put = request(
        json!({}),
        Call::put_if("a", "abc".into(), Condition::Unchanged("\"e\"")),
    );
    let headers = [
        "content-length",
        "content-md5",
        "if-match",
        "x-amz-content-sha256",
    ]
    .map(|name| header(&put, name).unwrap());
    assert_eq!(
        headers,
        ["3", "kAFQmDzST7DWlj99KOF/cg==", "\"e\"", "UNSIGNED-PAYLOAD"]
    );
    assert!(
        header(&put, "authorization")
            .unwrap()
            .contains("SignedHeaders=content-md5;host;if-match;x-amz-content-sha256;x-amz-date,")
    );
    assert_eq!(
        header(
            &request(json!({}), Call::create_upload("a")),
            "content-length"
        ),
        Some("0")
    );
    assert_eq!(
        header(
            &request(json!({}), Call::put_if("a", "x".into(), Condition::Absent)),
            "if-none-match"
        ),
        Some("*")
    );
}

#[test]
fn only_a_request_that_creates_an_object_asks_for_encryption() {
    let keys = || json!({ "encryption": "aws:kms", "kms_key": "alias/a" });
    let asked = |request: Request| {
        ["", "-aws-kms-key-id"]
            .map(|end| {
                header(&request, &format!("x-amz-server-side-encryption{end}")).unwrap_or_default()
            })
            .join(" ")
    };
    let put_if = Call::put_if("a", "x".into(), Condition::Absent);
    let creating = [
        request(keys(), Call::put("a", "x".into())),
        request(keys(), put_if),
        request(keys(), Call::create_upload("a")),
    ];
    assert_eq!(creating.map(asked), ["aws:kms alias/a"; 3]);
    let part = Call::upload_part(UPLOAD, 1, "x".into());
    let others = [
        request(keys(), part),
        request(keys(), Call::complete_upload(UPLOAD, &[])),
        request(keys(), Call::get("a")),
    ];
    assert_eq!(others.map(asked), [" "; 3]);
}

#[test]
fn a_repeated_part_is_listed_once_unless_its_size_differs() {
    let part = |(number, size)| {
        format!("<Part><PartNumber>{number}</PartNumber><ETag>a</ETag><Size>{size}</Size></Part>")
    };
    let listed = format!(
        "<ListPartsResult>{}</ListPartsResult>",
        [(1, 8), (2, 8), (1, 8), (3, 1), (3, 2)].map(part).concat()
    );
    let parts = outcome(Call::list_parts(UPLOAD), response(200, &listed))
        .0
        .unwrap()
        .unwrap();
    assert_eq!(
        parts
            .iter()
            .map(|part| (part.number, part.size))
            .collect::<Vec<_>>(),
        [(1, 8), (2, 8), (3, 1), (3, 2)]
    );
}

#[test]
fn a_completion_repeats_the_listed_etags() {
    let listed = "<ListPartsResult \
                  xmlns='x'><IsTruncated>false</IsTruncated><Part><PartNumber>2</\
                  PartNumber><ETag>b&amp;</ETag><Size>1</Size></Part><Part><PartNumber>1</\
                  PartNumber><ETag>&#34;a&quot;</ETag><Size>8</Size></Part></ListPartsResult>";
    let parts = outcome(Call::list_parts(UPLOAD), response(200, listed))
        .0
        .unwrap()
        .unwrap();
    assert_eq!(
        parts.iter().map(|part| part.size).collect::<Vec<_>>(),
        [8, 1]
    );
    let body = request(json!({}), Call::complete_upload(UPLOAD, &parts)).body;
    let expected = "<Part><PartNumber>1</PartNumber><ETag>\"a\"</ETag></Part><Part><PartNumber>2</\
                    PartNumber><ETag>b&amp;</ETag></Part>";
    assert!(
        str::from_utf8(&body).unwrap().contains(expected),
        "{body:?}"
    );
    assert!(
        outcome(
            Call::list_parts(UPLOAD),
            response(200, &listed.replace("false", "true"))
        )
        .0
        .is_err()
    );
}

#[test]
fn a_read_takes_any_listed_key_and_accepts_gzip_outside_the_signature() {
    let read = request(json!({}), Call::get_range("a//b", "tag", 0..9));
    assert!(read.path.ends_with("/weir/a//b"), "{}", read.path);
    let header = |wanted| {
        &read
            .headers
            .iter()
            .find(|(name, _)| name == wanted)
            .unwrap()
            .1
    };
    assert_eq!(header("accept-encoding"), "gzip");
    assert!(header("authorization").contains("SignedHeaders=host;if-match;range;"));
}
