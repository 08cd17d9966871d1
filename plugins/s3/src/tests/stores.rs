//! Stores that answer differently, and credentials that change.

use serde_json::json;
use weir_s3_link::Limits;
use weir_sdk::ErrorKind::{Refused, Unavailable};
use weir_sdk::Verdict::Committed;
use weir_sdk::http::Answer;
use weir_sdk::testing;

use super::line::{Fate, World};
use super::store::{Action, Request, failure};
use super::{LABEL, NOTE, SMALL, deliver, fails, once, prepare, records, setup};

/// Gives this answer to every request of one kind.
fn always(action: Action, answer: Answer) -> impl FnMut(&Request) -> Fate {
    move |request| {
        if request.action == action {
            Fate::Answered(answer.clone())
        } else {
            Fate::Served
        }
    }
}

#[test]
fn a_200_with_an_error_or_half_an_answer_completes_nothing() {
    for answer in [
        failure(200, "InternalError"),
        Answer {
            status: 200,
            body: b"  \n ".into(),
            ..Answer::default()
        },
    ] {
        let (world, handle) = World::prepared(&records(2, 1));
        fails(
            world
                .hooked(always(Action::CompleteUpload, answer.clone()))
                .commit(LABEL, &handle),
            Unavailable,
            "cannot complete",
        );
        let hook = once(
            |request| request.action == Action::CompleteUpload,
            || Fate::Answered(answer),
        );
        assert_eq!(world.hooked(hook).commit(LABEL, &handle), Ok(Committed));
        world.shows(&records(2, 1));
    }
}

/// The upload is gone at once, and the object appears only some checks later.
#[test]
fn a_commit_waits_for_a_slow_completion() {
    for (hidden_looks, code) in [(2, "NoSuchUpload"), (1, "InvalidPart")] {
        let (world, handle) = World::prepared(&records(1, 1));
        let other = world.clone();
        let mut looks = 0;
        let hook = move |request: &Request| match request.action {
            Action::CompleteUpload => {
                other.store().answer(request);
                Fate::Answered(failure(if code == "InvalidPart" { 400 } else { 404 }, code))
            }
            Action::GetObject if request.key != NOTE && looks < hidden_looks => {
                looks += 1;
                Fate::Answered(failure(404, "NoSuchKey"))
            }
            _ => Fate::Served,
        };
        assert_eq!(world.hooked(hook).commit(LABEL, &handle), Ok(Committed));
        world.shows(&records(1, 1));
    }
}

#[test]
fn an_answer_that_does_not_say_gone_never_loses_a_transaction() {
    let (world, handle) = World::prepared(&records(2, 1));
    for (action, answer, kind, words) in [
        (
            Action::ListParts,
            failure(403, "AccessDenied"),
            Refused,
            "s3:ListMultipartUploadParts",
        ),
        (
            Action::ListParts,
            Answer {
                status: 404,
                ..Answer::default()
            },
            Unavailable,
            "404",
        ),
        (
            Action::ListParts,
            failure(404, "NoSuchBucket"),
            Refused,
            "Create the bucket",
        ),
        (
            Action::GetObject,
            failure(403, "AccessDenied"),
            Refused,
            "s3:ListBucket",
        ),
        (
            Action::GetObject,
            Answer {
                status: 404,
                ..Answer::default()
            },
            Unavailable,
            "404",
        ),
        (
            Action::PutObject,
            failure(412, "PreconditionFailed"),
            Unavailable,
            "although the write's condition is met",
        ),
        (
            Action::CompleteUpload,
            failure(400, "InvalidPart"),
            Refused,
            "InvalidPart",
        ),
    ] {
        fails(
            world.hooked(always(action, answer)).commit(LABEL, &handle),
            kind,
            words,
        );
    }
    assert_eq!(world.sink().commit(LABEL, &handle), Ok(Committed));
    world.shows(&records(2, 1));
}

#[test]
fn each_write_of_the_note_outlasts_a_429_and_a_409() {
    let world = World::default();
    let mut fates = [
        Fate::Answered(failure(429, "TooManyRequests")),
        Fate::Answered(failure(409, "ConditionalRequestConflict")),
        Fate::Served,
    ]
    .into_iter()
    .cycle();
    let hook = move |request: &Request| {
        if request.action == Action::PutObject {
            fates.next().unwrap()
        } else {
            Fate::Served
        }
    };
    deliver(&mut world.hooked(hook), &records(2, 1));
    world.shows(&records(2, 1));
}

#[test]
fn a_store_that_ignores_a_condition_gets_no_record() {
    for (header, name) in [
        ("if-match", "`If-Match`"),
        ("if-none-match", "`If-None-Match`"),
    ] {
        let world = World::default();
        world.store().ignores = header;
        let mut sink = world.sink();
        fails(sink.begin(LABEL), Refused, name);
        fails(sink.begin("l-2"), Refused, name);
    }
}

#[test]
fn a_call_ends_before_its_limit() {
    let setup = weir_sdk::Setup {
        call_limit_ms: 100,
        ..setup(&json!({}))
    };
    let (mut sink, _) = World::default()
        .try_open(&setup, Limits::DEFAULT, |_| Fate::Served)
        .unwrap();
    fails(
        prepare(&mut sink, &records(100, 1)),
        Unavailable,
        "`limits.call`",
    );
}

#[test]
fn a_probe_changes_nothing_and_names_what_is_wrong() {
    let world = World::default();
    let profile = world
        .probe(&json!({ "labels_kept": "30d" }), |_| Fate::Served)
        .unwrap();
    assert_eq!(profile.target, "s3://lake/orders at http://127.0.0.1:9");
    assert_eq!(
        (profile.prepared_lifetime_s, profile.labels_kept_s),
        (Some(86_400), Some(30 * 86_400))
    );
    let moved = Answer {
        headers: vec![("x-amz-bucket-region".into(), "eu-west-1".into())],
        ..failure(301, "PermanentRedirect")
    };
    for (action, answer, words) in [
        (Action::GetObject, moved, "`region: eu-west-1`"),
        (
            Action::GetObject,
            failure(404, "NoSuchBucket"),
            "Create the bucket",
        ),
        (
            Action::GetObject,
            failure(403, "AccessDenied"),
            "s3:ListBucket",
        ),
        (
            Action::ListParts,
            failure(403, "AccessDenied"),
            "s3:ListMultipartUploadParts",
        ),
        (
            Action::AbortUpload,
            failure(403, "AccessDenied"),
            "s3:AbortMultipartUpload",
        ),
    ] {
        fails(
            world.probe(&json!({}), always(action, answer)),
            Refused,
            words,
        );
    }
    assert!(
        world
            .probe(
                &json!({}),
                always(Action::ListParts, failure(400, "InvalidArgument"))
            )
            .is_ok()
    );
    let store = world.store();
    assert!(store.objects.is_empty() && store.uploads.is_empty());
}

#[test]
fn a_transaction_outlasts_a_change_of_the_credentials_file() {
    let world = World::default();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("credentials");
    let rotate = |key: &str| {
        std::fs::write(
            &file,
            format!("[default]\naws_access_key_id={key}\naws_secret_access_key=secret\n"),
        )
        .unwrap()
    };
    let current = file.clone();
    let hook = move |request: &Request| {
        let key = request.headers["authorization"]
            .split_once("Credential=")
            .unwrap()
            .1
            .split_once('/')
            .unwrap()
            .0;
        let is_current = std::fs::read_to_string(&current)
            .unwrap()
            .contains(&format!("={key}\n"));
        if is_current {
            Fate::Served
        } else {
            Fate::Answered(failure(403, "InvalidAccessKeyId"))
        }
    };
    rotate("first");
    let (mut sink, _) = world
        .try_open(
            &setup(&json!({ "credentials": { "file": file } })),
            SMALL,
            hook,
        )
        .unwrap();
    let records = records(20, 2);
    sink.begin(LABEL).unwrap();
    sink.invoke(
        LABEL,
        &testing::batch("split", 0, records.iter().map(String::as_str)),
    )
    .unwrap();
    rotate("second");
    let handle = sink.precommit(LABEL).unwrap().handle;
    rotate("third");
    assert_eq!(sink.commit(LABEL, &handle), Ok(Committed));
    world.shows(&records);
}

#[test]
fn a_store_may_want_tags_without_quotes_and_list_other_sizes() {
    let world = World::default();
    let behind = world.clone();
    let hook = move |request: &Request| {
        let mut request = request.clone();
        if let Some(tag) = request.headers.get_mut("if-match") {
            *tag = format!("\"{tag}\"");
        }
        let mut answer = behind.store().answer(&request);
        answer.body = String::from_utf8(answer.body)
            .unwrap()
            .replace("<Size>", "<Size>1")
            .into();
        Fate::Answered(answer)
    };
    deliver(&mut world.hooked(hook), &records(2, 1));
    world.shows(&records(2, 1));
}

#[test]
fn only_files_get_the_storage_class_and_the_tags() {
    let keys = json!({ "storage_class": "STANDARD_IA", "tags": { "a b": "c&d" }, "acl": "private", "expected_owner": "012" });
    let hook = |request: &Request| {
        let shown = ["storage-class", "tagging", "acl", "expected-bucket-owner"]
            .map(|name| request.headers.get(&format!("x-amz-{name}")).cloned());
        let expected = match request.action {
            Action::CreateUpload => "STANDARD_IA a%20b=c%26d private 012",
            Action::PutObject => "private 012",
            _ => "012",
        };
        assert_eq!(
            shown.into_iter().flatten().collect::<Vec<_>>().join(" "),
            expected
        );
        Fate::Served
    };
    deliver(
        &mut World::default()
            .try_open(&setup(&keys), SMALL, hook)
            .unwrap()
            .0,
        &records(2, 1),
    );
}
