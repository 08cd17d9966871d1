//! OAuth's client credentials, with a mock as the token server.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::json;
use weir_tests::webhook::Reply;

use super::fixture::{Keys, Pipeline, USUAL};

#[tokio::test(flavor = "multi_thread")]
async fn a_token_serves_until_the_target_refuses_it_and_reaches_no_log() {
    for (in_body, login, fields) in [
        (false, Some("Basic d2VpcjpzZWNyZXQ="), ""),
        (true, None, "&client_id=weir&client_secret=secret"),
    ] {
        let pipeline = Pipeline::with_files(USUAL);
        let url = pipeline.webhook.url("/token");
        let keys = format!(
            "token_url: '{url}', client_id: weir, client_secret: secret, fields: {{ scope: a b \
             }}, in_body: {in_body}"
        );
        pipeline.configure(Keys {
            config: &format!("max_records: 10, oauth: {{ {keys} }}"),
            ..USUAL
        });
        let (tokens, mut uses) = (Arc::new(AtomicU64::new(0)), 0);
        let issued = tokens.clone();
        pipeline.webhook.reply(move |_, request| {
            let shown = request.header("authorization");
            if request.path == "/token" {
                let is_right = shown == login && request.text() == format!("grant_type=client_credentials&scope=a%20b{fields}");
                let token =
                    json!({ "access_token": format!("a-token-{}", issued.fetch_add(1, Ordering::SeqCst) + 1), "expires_in": "3600" });
                uses = 0;
                return Reply::status(if is_right { 200 } else { 400 }, &token.to_string());
            }
            uses += 1;
            let is_valid = uses <= 3 && shown == Some(&format!("Bearer a-token-{}", issued.load(Ordering::SeqCst)));
            if is_valid { Reply::Accept } else { Reply::status(if in_body { 403 } else { 401 }, &format!("{shown:?} has expired")) }
        });
        let log = pipeline.finish().await;
        assert!(
            !log.contains("a-token") && !log.contains("answered 401"),
            "{log}"
        );
        // One for the first look at the target, and one for every three parts.
        assert_eq!(tokens.load(Ordering::SeqCst), 3);
    }
}
