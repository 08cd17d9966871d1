#![allow(clippy::unwrap_used, reason = "tests")]

use super::*;

const TOKEN: (u16, &str) = (200, r#"{"access_token": "t", "expires_in": "60"}"#);
const NO_CLIENT: (u16, &str) = (400, r#"{"error": "invalid_client"}"#);
const NO_SCOPE: (u16, &str) = (400, r#"{"error": "invalid_scope"}"#);

/// Asks an issuer that has one answer for each place. Also returns the number of requests.
fn ask(
    first_in: CredentialsLocation,
    to_header: (u16, &str),
    to_body: (u16, &str),
) -> (Answer, usize) {
    let client = Client {
        id: "we".into(),
        secret: "a b&+%~*".into(),
        fields: usual_fields(Some("x=y"), None),
        first_in,
    };
    let mut requests = 0;
    let answer = client.ask(|request| {
        requests += 1;
        let login = request
            .headers
            .iter()
            .find(|(name, _)| name == "Authorization")
            .map(|(_, value)| value.clone());
        let (status, body) = if let Some(login) = login {
            assert_eq!(
                login,
                format!("Basic {}", BASE64.encode(b"we:a%20b%26%2B%25~*"))
            );
            assert_eq!(request.body, "grant_type=client_credentials&scope=x%3Dy");
            to_header
        } else {
            assert_eq!(
                request.body,
                "grant_type=client_credentials&scope=x%3Dy&client_id=we&client_secret=a%20b%26%2B%\
                 25~*"
            );
            to_body
        };
        Ok::<_, ()>(Answer {
            status,
            body: body.into(),
        })
    });
    (answer.unwrap(), requests)
}

#[test]
fn an_issuer_may_take_the_credentials_in_only_one_place() {
    for (first_in, to_header, to_body, expected) in [
        (CredentialsLocation::Header, TOKEN, NO_CLIENT, 1),
        (CredentialsLocation::Header, NO_CLIENT, TOKEN, 2),
        (CredentialsLocation::Body, NO_CLIENT, TOKEN, 1),
        (CredentialsLocation::Body, TOKEN, (401, ""), 2),
    ] {
        let (answer, requests) = ask(first_in, to_header, to_body);
        let token = answer.token().unwrap();
        assert_eq!(
            (token.text.as_str(), token.lifetime, requests),
            ("t", Some(Duration::from_secs(60)), expected)
        );
    }
}

#[test]
fn the_wrong_place_does_not_hide_a_wrong_scope() {
    for first_in in [CredentialsLocation::Header, CredentialsLocation::Body] {
        assert_eq!(
            ask(first_in, NO_SCOPE, NO_CLIENT).0.code(),
            Some("invalid_scope")
        );
    }
}

#[test]
fn an_outage_or_a_redirect_gets_no_second_request() {
    for (status, why) in [
        (503, NoToken::Unavailable),
        (429, NoToken::Unavailable),
        (302, NoToken::WrongUrl),
        (403, NoToken::Refused),
    ] {
        let (answer, requests) = ask(CredentialsLocation::Header, (status, ""), TOKEN);
        assert_eq!((answer.token().err(), requests), (Some(why), 1));
    }
}
