use super::*;

#[test]
fn only_its_own_code_says_that_something_is_gone() {
    assert_eq!(
        outcome(Call::get("a"), refusal(404, "NoSuchKey")),
        (Ok(None), 1)
    );
    assert_eq!(
        outcome(Call::exists("a"), refusal(404, "NoSuchKey")),
        (Ok(false), 1)
    );
    assert_eq!(
        outcome(Call::delete("a"), refusal(404, "NoSuchKey")),
        (Ok(()), 1)
    );
    assert_eq!(
        outcome(Call::list_parts(UPLOAD), refusal(404, "NoSuchUpload")),
        (Ok(None), 1)
    );
    assert_eq!(
        outcome(
            Call::upload_part(UPLOAD, 1, "x".into()),
            refusal(404, "NoSuchUpload")
        ),
        (Ok(None), 1)
    );
    assert_eq!(
        outcome(
            Call::complete_upload(UPLOAD, &[]),
            refusal(404, "NoSuchUpload")
        ),
        (Ok(false), 1)
    );
    assert_eq!(
        outcome(Call::abort_upload(UPLOAD), refusal(404, "NoSuchUpload")),
        (Ok(()), 1)
    );
    for other in [
        response(404, ""),
        response(404, "<html>NoSuchKey</html>"),
        refusal(404, "NoSuchBucket"),
        refusal(403, "AccessDenied"),
    ] {
        assert!(outcome(Call::get("a"), other.clone()).0.is_err());
        assert!(outcome(Call::exists("a"), other.clone()).0.is_err());
        assert!(outcome(Call::list("", None), other.clone()).0.is_err());
        assert!(outcome(Call::list_parts(UPLOAD), other.clone()).0.is_err());
        assert!(outcome(Call::abort_upload(UPLOAD), other).0.is_err());
    }
}

#[test]
fn a_200_counts_only_with_the_whole_answer() {
    let complete = |body: &str| outcome(Call::complete_upload(UPLOAD, &[]), response(200, body)).0;
    assert_eq!(
        complete(
            " \n <?xml version='1.0'?>\n  \
             <CompleteMultipartUploadResult><Key>a</Key></CompleteMultipartUploadResult>"
        ),
        Ok(true)
    );
    assert_eq!(
        complete("  <?xml version='1.0'?><Error><Code>NoSuchUpload</Code></Error>"),
        Ok(false)
    );
    assert_eq!(
        complete("  <?xml version='1.0'?><Error><Code>InternalError</Code></Error>")
            .unwrap_err()
            .code,
        "InternalError"
    );
    for cut in [
        "",
        "   ",
        "<?xml version='1.0'?>  ",
        "<CompleteMultipartUploadResult><Key>",
    ] {
        assert_eq!(
            complete(cut).unwrap_err().kind,
            ErrorKind::Unavailable,
            "{cut}"
        );
    }
    let page = response(200, "<html>A console</html>");
    assert!(outcome(Call::get("a"), page.clone()).0.is_err());
    assert!(outcome(Call::put("a", "x".into()), page.clone()).0.is_err());
    assert!(
        outcome(Call::list("", None), page)
            .0
            .unwrap_err()
            .message
            .contains("check `endpoint`")
    );
    let like_an_error = "<Error><Code>NoSuchKey</Code></Error>";
    assert_eq!(
        outcome(Call::get("a"), object(like_an_error))
            .0
            .unwrap()
            .unwrap()
            .body,
        like_an_error.as_bytes()
    );
}

#[test]
fn a_partial_answer_shows_only_that_the_object_exists() {
    let partial = Response {
        status: 206,
        ..with(object("bc"), "Content-Range", "bytes 1-2/9")
    };
    assert!(outcome(Call::get("a"), partial.clone()).0.is_err());
    assert_eq!(
        [partial, refusal(416, "InvalidRange")]
            .map(|answer| outcome(Call::exists("a"), answer).0.unwrap()),
        [true; 2]
    );
}

#[test]
fn a_write_reports_a_lost_race_and_the_rules_of_the_bucket() {
    for lost in [
        refusal(412, "PreconditionFailed"),
        response(412, ""),
        refusal(409, "ConditionalRequestConflict"),
        refusal(404, "NoSuchKey"),
    ] {
        assert_eq!(
            outcome(
                Call::put_if("a", "x".into(), Condition::Unchanged("e")),
                lost
            ),
            (Ok(None), 1)
        );
    }
    let put = |answer| outcome(Call::put("a", "x".into()), answer).0.unwrap();
    assert_eq!(
        put(with(object(""), "x-amz-version-id", "null")),
        Stored {
            etag: "\"e\"".into(),
            expiration: None,
            is_versioned: false
        }
    );
    let stored = put(with(
        with(object(""), "X-Amz-Version-Id", "7"),
        "x-amz-expiration",
        "soon",
    ));
    assert_eq!(
        (stored.is_versioned, stored.expiration.as_deref()),
        (true, Some("soon"))
    );
}

#[test]
fn each_refusal_has_its_kind_and_its_advice() {
    use ErrorKind::{Refused, Unavailable};
    let in_region =
        |status, code, region| with(refusal(status, code), "x-amz-bucket-region", region);
    let malformed = response(
        400,
        "<Error><Code>AuthorizationHeaderMalformed</Code><Region>us-west-2</Region></Error>",
    );
    for (answer, kind, words) in [
        (
            in_region(301, "PermanentRedirect", "us-west-2"),
            Refused,
            "write `region: us-west-2`",
        ),
        (malformed, Refused, "write `region: us-west-2`"),
        (
            in_region(404, "NoSuchBucket", "us-west-2"),
            Refused,
            "Create the bucket",
        ),
        (response(307, ""), Refused, "does not follow redirects"),
        (
            refusal(403, "AccessDenied"),
            Refused,
            "403 AccessDenied (Some words). The credentials need `s3:GetObject` and \
             `s3:ListBucket`",
        ),
        (
            refusal(403, "SignatureDoesNotMatch"),
            Refused,
            "Check the access keys",
        ),
        (refusal(400, "ExpiredToken"), Refused, "cannot be renewed"),
        (refusal(501, "NotImplemented"), Refused, "lacks a feature"),
        (
            response(400, "Client sent an HTTP request to an HTTPS server."),
            Refused,
            "the scheme and the port",
        ),
        (refusal(403, "RequestTimeTooSkewed"), Unavailable, "clocks"),
        (
            refusal(400, "RequestTimeout"),
            Unavailable,
            "400 RequestTimeout",
        ),
        (refusal(503, "SlowDown"), Unavailable, "503 SlowDown"),
        (response(502, "<html>"), Unavailable, "responds with 502"),
        (response(429, ""), Unavailable, "responds with 429"),
        (response(404, ""), Unavailable, "check `endpoint`"),
    ] {
        let (answer, tries) = outcome(Call::get("a"), answer);
        let error = answer.unwrap_err();
        assert!(
            error.message.starts_with(
                "cannot read s3://lake/weir/a: lake.s3.eu-west-1.amazonaws.com:443 responds with "
            ),
            "{error}"
        );
        assert!(
            error.kind == kind && error.message.contains(words),
            "{error:?}"
        );
        assert_eq!(tries, if kind == Refused { 1 } else { 6 }, "{error}");
    }
    let denied = outcome(Call::list_parts(UPLOAD), refusal(403, "AccessDenied"))
        .0
        .unwrap_err();
    assert!(
        denied.message.contains("`s3:ListMultipartUploadParts`"),
        "{denied}"
    );
}

#[test]
fn an_error_shows_no_secret_and_stays_short() {
    let body = format!(
        "<Error><Code>Odd</Code><Message>{SECRET}\n{}</Message><Token-0>hidden</Token-0></Error>",
        "x".repeat(9000)
    );
    let message = outcome(Call::get("a"), response(400, &body))
        .0
        .unwrap_err()
        .message;
    assert!(
        message.contains("(*** x") && !message.contains("hidden") && message.len() < 500,
        "{message}"
    );
}

#[test]
fn retries_pause_and_end() {
    let client = client(json!({}));
    let world = World::answering([
        refusal(500, "InternalError"),
        response(429, ""),
        object("x"),
    ]);
    world
        .answers
        .borrow_mut()
        .push_front(Err(Error::unavailable("the connection broke")));
    assert_eq!(
        client.run(&world, Call::get("a")).unwrap().unwrap().body,
        b"x"
    );
    assert!(
        (1350..=1700).contains(&world.elapsed.get().as_millis()),
        "{:?}",
        world.elapsed
    );
    assert_eq!(outcome(Call::get("a").once(), response(503, "")).1, 1);

    let mut slow = Call::get("a");
    client.sign(&world, &mut slow).unwrap();
    world.pause(Duration::from_secs(20));
    assert!(matches!(
        client.judge(
            &world,
            &mut slow,
            Err(Error::unavailable("no answer in time"))
        ),
        Verdict::Failed(_)
    ));
}

#[test]
fn a_listing_has_every_page_or_fails() {
    let page = |keys: &[&str], more: &str| {
        let keys = keys
            .iter()
            .map(|key| format!("<Contents><Key>weir/{key}</Key></Contents>"))
            .collect::<Vec<_>>()
            .concat();
        response(
            200,
            &format!("<ListBucketResult>{keys}{more}</ListBucketResult>"),
        )
    };
    let next = |token: &str| {
        format!(
            "<IsTruncated>true</IsTruncated><NextContinuationToken>{token}</NextContinuationToken>"
        )
    };
    let list = |pages: Vec<Response>| client(json!({})).list(&World::answering(pages), "p/");
    let last = "<IsTruncated>false</IsTruncated><NextContinuationToken>3</NextContinuationToken>";
    assert_eq!(
        list(vec![
            page(&["p/a&amp;b"], &next("1")),
            page(&[], &next("2")),
            page(&["p/c"], last)
        ])
        .unwrap(),
        ["p/a&b", "p/c"]
    );
    assert!(list(vec![page(&["p/a"], &next("")); 6]).is_err());
    assert!(
        list(vec![page(&["p/a"], &next("1")); 2])
            .unwrap_err()
            .message
            .contains("repeats a page")
    );
}

#[test]
fn only_a_version_that_loses_objects_gets_a_warning() {
    let warning = |server: &str| {
        let client = client(json!({}));
        client
            .run(
                &World::answering([with(refusal(404, "NoSuchKey"), "Server", server)]),
                Call::get("a"),
            )
            .unwrap();
        client.store_warning().map(str::to_owned)
    };
    assert!(
        warning("SeaweedFS 30GB 4.02")
            .unwrap()
            .starts_with("SeaweedFS 4.02 can lose")
    );
    assert!(
        warning("SeaweedFS 8000GB 4.42")
            .unwrap()
            .starts_with("SeaweedFS 4.42 can lose")
    );
    for server in [
        "SeaweedFS 30GB 4.01",
        "SeaweedFS 30GB 4.43",
        "SeaweedFS 30GB 5.10",
        "SeaweedFS S3",
        "Other 4.18",
        "MinIO",
        "",
    ] {
        assert_eq!(warning(server), None, "{server}");
    }
}

#[test]
fn a_wrong_clock_is_corrected_by_that_of_the_store() {
    let world = World::answering([
        with(
            refusal(403, "RequestTimeTooSkewed"),
            "date",
            "Sun, 06 Nov 1994 08:49:00 GMT",
        ),
        object(""),
    ]);
    client(json!({})).run(&world, Call::get("a")).unwrap();
    assert!(
        header(&world.requests()[1], "x-amz-date")
            .unwrap()
            .starts_with("19941106T08490")
    );
}
