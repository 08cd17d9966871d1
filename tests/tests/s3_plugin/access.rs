//! `weir check --connect`, and credentials.

use std::os::unix::fs::symlink;

use serde_json::json;
use weir_engine::Folder;
use weir_protocol::Verdict::Committed;
use weir_tests::host::says;
use weir_tests::lake::Lake;
use weir_tests::project::Project;
use weir_tests::s3::{ACCESS_KEY, Bucket, Fault, SECRET_KEY, Store, credentials_file, refusal};
use weir_tests::sql::target::check;

use super::{batch, records, rig, shows, stores};

#[tokio::test(flavor = "multi_thread")]
async fn a_check_changes_nothing_and_names_a_missing_bucket_and_wrong_keys() {
    for &store in stores() {
        let bucket = store.bucket();
        let sink = |keys| Lake::new(bucket.clone(), &keys).sink();
        assert!(
            !check(&sink(json!({})), true)
                .await
                .contains("unable to write")
        );
        assert_eq!(
            (bucket.keys(""), bucket.uploads()),
            (Vec::new(), Vec::new())
        );
        says(
            &check(&sink(json!({ "url": "s3://no-such-bucket" })), false).await,
            &["NoSuchBucket", "Create the bucket"],
        );
        let said = check(&sink(json!({ "credentials": { "access_key": ACCESS_KEY, "secret_key": "AnotherSecret" } })), false).await;
        assert!(
            said.contains("SignatureDoesNotMatch") && !said.contains("AnotherSecret"),
            "{said}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_warns_of_many_files_only_if_the_source_has_no_end() {
    let (project, sink) = (
        Project::default(),
        Lake::new(Store::MinIo.bucket(), &json!({})).sink(),
    );
    project.write("in.jsonl", "{}\n");
    for follows in [false, true] {
        let config = project.quick_config(
            &format!("file: {{ path: in.jsonl, follow: {follows}, format: json }}"),
            &sink,
            "",
        );
        let end = weir_tests::host::weir(&config, &["check", "--connect"]).await;
        assert_eq!(
            (end.stdout + &end.stderr).contains("864_000 files to each folder"),
            follows
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_names_a_missing_grant_or_right() {
    let (lake, proxy) = Lake::behind_proxy(Store::MinIo.bucket(), &json!({}));
    let elsewhere = Lake {
        grant: json!({ "http": [lake.bucket.address()] }),
        ..lake.clone()
    };
    says(
        &check(&elsewhere.sink(), false).await,
        &["grant", &proxy.address()],
    );
    let from_file = Lake::new(
        lake.bucket.clone(),
        &json!({ "credentials": { "file": "/aws/credentials" } }),
    );
    says(
        &check(&from_file.sink(), false).await,
        &["cannot read `file`", "grant.folders"],
    );
    for (operation, right, passes) in [
        ("GetObject", "s3:ListBucket", false),
        ("ListParts", "s3:ListMultipartUploadParts", false),
        ("AbortMultipartUpload", "s3:AbortMultipartUpload", false),
        ("UploadPart", "s3:PutObject", true),
    ] {
        proxy.fail(operation, Fault::Answer(refusal(403, "AccessDenied")));
        says(&check(&lake.sink(), passes).await, &[right]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_names_the_region_behind_a_private_authority_or_a_redirect() {
    let store = Store::MinIo.start(&["--secure", "MINIO_SITE_REGION=eu-west-1"]);
    let mut lake = Lake::new(
        Bucket::named(&store, "lake", "eu-west-1"),
        &json!({ "region": "us-west-2" }),
    );
    lake.grant["ca_file"] = json!(lake.bucket.ca_file);
    says(&check(&lake.sink(), false).await, &["`region: eu-west-1`"]);
    lake.config["region"] = "eu-west-1".into();
    check(&lake.sink(), true).await;

    let (lake, proxy) = Lake::behind_proxy(Store::MinIo.bucket(), &json!({}));
    let mut moved = refusal(301, "PermanentRedirect");
    moved.headers = vec![
        ("x-amz-bucket-region".into(), "ap-south-1".into()),
        ("location".into(), lake.bucket.endpoint.clone()),
    ];
    proxy.fail("GetObject", Fault::Answer(moved));
    says(&check(&lake.sink(), false).await, &["`region: ap-south-1`"]);
}

/// The folder has the links with which Kubernetes replaces a secret.
#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_outlasts_a_change_of_the_credentials_file() {
    let ((mut rig, proxy), project) = (rig(Store::MinIo).await, Project::default());
    let mount = |version: &str, access_key: &str| {
        std::fs::write(
            project.folder(version).join("credentials"),
            credentials_file(access_key, SECRET_KEY),
        )
        .unwrap();
        symlink(version, project.join("..new")).unwrap();
        std::fs::rename(project.join("..new"), project.join("..data")).unwrap();
    };
    mount("..1", "OLDKEY");
    symlink("..data/credentials", project.join("credentials")).unwrap();
    rig.config["credentials"] = json!({ "file": "/aws/credentials" });
    rig.grants.folders.push(Folder {
        guest: "/aws".into(),
        host: project.path().into(),
        write: false,
    });
    // The store does not know the old key. The proxy stands in for it during `open`, and the three
    // writes of `begin`.
    let failed = Fault::Answer(refusal(412, "PreconditionFailed"));
    let mut faults = [
        Fault::Answer(refusal(404, "NoSuchKey")),
        Fault::IgnoreConditions,
        failed.clone(),
        failed,
    ]
    .into_iter();
    proxy.when(move |_| faults.next());
    let open = rig
        .fill(rig.writer().await, &[batch(&records(2))])
        .await
        .unwrap();
    assert!(
        proxy
            .requests()
            .iter()
            .all(|request| request.access_key() == Some("OLDKEY"))
    );
    mount("..2", ACCESS_KEY);
    rig.precommit(open).await;
    assert_eq!(rig.commit().await, Committed);
    shows(&rig, &records(2));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_file_comes_without_its_neighbours() {
    let ((mut rig, _proxy), project) = (rig(Store::MinIo).await, Project::default());
    let [lent, other] =
        ["lent", "other"].map(|name| project.write(name, credentials_file(ACCESS_KEY, SECRET_KEY)));
    rig.grants.files = vec![(lent.display().to_string(), lent.clone())];
    for (file, opens) in [(lent.join("../other"), false), (other, false), (lent, true)] {
        let probed = rig
            .probe(
                weir_tests::batches::json_lines(),
                json!({ "credentials": { "file": file } }),
            )
            .await;
        assert_eq!(probed.is_ok(), opens, "{probed:?}");
    }
}
