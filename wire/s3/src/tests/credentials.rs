use super::*;

const MINUTE: Duration = Duration::from_secs(60);

fn using(credentials: Value) -> Client {
    client(json!({ "credentials": credentials }))
}

fn access_key(request: &Request) -> String {
    header(request, "authorization")
        .unwrap()
        .split(['=', '/'])
        .nth(1)
        .unwrap()
        .to_owned()
}

/// The access key that signs the next request.
fn signer(client: &Client, world: &World) -> String {
    access_key(&client.sign(world, &mut Call::get("a")).unwrap())
}

fn profile(access_key: &str) -> String {
    format!("[default]\naws_access_key_id = {access_key}\naws_secret_access_key = secret\n")
}

/// A session that ends at this time of the first day.
fn session(access_key: &str, ends: &str) -> Response {
    let keys = json!({ "AccessKeyId": access_key, "SecretAccessKey": "secret", "Token": "session", "Expiration": format!("2013-05-24T{ends}") });
    response(200, &keys.to_string())
}

#[test]
fn fixed_keys_may_end_with_a_line_feed_and_have_an_empty_token() {
    let sign = |token: &str| {
        let client =
            using(json!({ "access_key": "A\n", "secret_key": "s\n", "session_token": token }));
        client.sign(&World::default(), &mut Call::get("a")).unwrap()
    };
    assert_eq!(
        (
            access_key(&sign("")).as_str(),
            header(&sign(""), "x-amz-security-token")
        ),
        ("A", None)
    );
    assert_eq!(header(&sign("t\n"), "x-amz-security-token"), Some("t"));
}

#[test]
fn a_file_gives_the_keys_of_one_profile() {
    let world = World::default();
    let text = "\u{feff}[default]\r\naws_access_key_id=A\r\naws_secret_access_key=s\r\naws_session_token=other\r\n\
                [profile lake] # ours\r\n# aws_access_key_id=OLD\r\nAWS_ACCESS_KEY_ID = B ; new\r\naws_secret_access_key = s\r\n\
                aws_session_token = t==\r\n[sso]\r\nsso_session = x\r\n";
    world.write("keys", text);
    assert_eq!(signer(&using(json!({ "file": "keys" })), &world), "A");
    let request = using(json!({ "file": "keys", "profile": "lake" }))
        .sign(&world, &mut Call::get("a"))
        .unwrap();
    assert_eq!(
        (
            access_key(&request).as_str(),
            header(&request, "x-amz-security-token")
        ),
        ("B", Some("t=="))
    );
    for (credentials, words) in [
        (json!({ "file": "keys", "profile": "sso" }), "`[sso]`"),
        (json!({ "file": "~/keys" }), "expand `~`"),
    ] {
        let error = using(credentials).run(&world, Call::get("a")).unwrap_err();
        assert!(
            error.kind == ErrorKind::Unavailable && error.message.contains(words),
            "{error}"
        );
    }
}

#[test]
fn a_file_is_read_each_minute_and_may_be_half_written() {
    let client = using(json!({ "file": "keys" }));
    let world = World::default();
    world.write("keys", &profile("A"));
    assert_eq!(signer(&client, &world), "A");
    world.write("keys", &profile("B"));
    assert_eq!(signer(&client, &world), "A");
    for (text, expected) in [
        (profile("B"), "B"),
        ("[default]\n".to_owned(), "B"),
        (profile("C"), "C"),
    ] {
        world.write("keys", &text);
        world.pause(MINUTE);
        assert_eq!(signer(&client, &world), expected);
    }
}

#[test]
fn a_refusal_renews_the_keys_once() {
    let client = using(json!({ "file": "keys" }));
    let world = World::answering([refusal(400, "ExpiredToken"), object("")]);
    world.write("keys", &profile("A"));
    signer(&client, &world);
    world.write("keys", &profile("B"));
    client.run(&world, Call::get("a")).unwrap();
    assert_eq!(
        world.requests().iter().map(access_key).collect::<Vec<_>>(),
        ["A", "B"]
    );

    world.will_answer(vec![refusal(403, "AccessDenied"); 2]);
    assert_eq!(
        client.run(&world, Call::get("a")).unwrap_err().kind,
        ErrorKind::Refused
    );
    world.will_answer(vec![refusal(403, "InvalidAccessKeyId"); 7]);
    assert_eq!(
        client.run(&world, Call::get("a")).unwrap_err().kind,
        ErrorKind::Unavailable
    );
    assert_eq!(world.requests().len(), 9);
}

#[test]
fn calls_in_flight_share_one_renewal() {
    let client = using(json!({ "url": "http://127.0.0.1:1/keys" }));
    let world = World::answering([session("A", "01:00:00Z"), session("B", "01:00:00Z")]);
    let mut calls = [Call::get("a"), Call::get("b"), Call::get("c")];
    for call in &mut calls {
        client.sign(&world, call).unwrap();
    }
    for call in &mut calls {
        assert_eq!(
            client.judge(&world, call, Ok(refusal(403, "InvalidAccessKeyId"))),
            Verdict::Retry(Duration::ZERO)
        );
        assert_eq!(access_key(&client.sign(&world, call).unwrap()), "B");
    }
    assert_eq!(world.requests().len(), 2);
}

#[test]
fn web_identity_is_renewed_five_minutes_early_with_the_current_token() {
    let client = using(
        json!({ "role_arn": "arn:aws:iam::1:role/weir", "token_file": "token", "sts": "https://sts.test" }),
    );
    let assumed = |access_key: &str| {
        let keys = format!(
            "<Credentials><AccessKeyId>{access_key}</AccessKeyId><SecretAccessKey>secret</SecretAccessKey>\
             <SessionToken>session</SessionToken><Expiration>2013-05-24T01:00:00.000Z</Expiration></Credentials>"
        );
        response(
            200,
            &format!(
                "<AssumeRoleWithWebIdentityResponse xmlns='x'><Result>{keys}</Result></AssumeRoleWithWebIdentityResponse>"
            ),
        )
    };
    let world = World::answering([assumed("A"), assumed("B")]);
    for (token, wait, expected) in [("first\n", 0, "A"), ("second", 54, "A"), ("second", 1, "B")] {
        world.write("token", token);
        world.pause(MINUTE * wait);
        assert_eq!(signer(&client, &world), expected);
    }
    let form = "Action=AssumeRoleWithWebIdentity&RoleArn=arn%3Aaws%3Aiam%3A%3A1%3Arole%2Fweir&RoleSessionName=weir&Version=2011-06-15";
    let sent: Vec<_> = world
        .requests()
        .iter()
        .map(|login| format!("{} {}", line(login), str::from_utf8(&login.body).unwrap()))
        .collect();
    assert_eq!(
        sent,
        ["first", "second"]
            .map(|token| format!("POST https://sts.test/ {form}&WebIdentityToken={token}"))
    );
}

#[test]
fn a_failed_login_is_temporary_and_shows_no_token() {
    let client =
        using(json!({ "role_arn": "r", "token_file": "token", "sts": "https://sts.test" }));
    let refused = "<ErrorResponse><Error><Code>InvalidIdentityToken</Code><Message>bad: hidden</Message></Error></ErrorResponse>";
    let world = World::answering(vec![response(400, refused); 6]);
    world.write("token", "hidden");
    let error = client.run(&world, Call::get("a")).unwrap_err();
    assert!(
        error.kind == ErrorKind::Unavailable
            && error
                .message
                .contains("InvalidIdentityToken (bad: ***). Check `role_arn`"),
        "{error}"
    );

    world
        .answers
        .borrow_mut()
        .push_back(Err(Error::refused("no grant")));
    assert_eq!(
        client.run(&world, Call::get("a")).unwrap_err().kind,
        ErrorKind::Refused
    );
}

#[test]
fn an_agent_gets_the_current_token_and_its_outage_keeps_the_old_keys() {
    let client =
        using(json!({ "url": "http://127.0.0.1:1/v1/credentials?id=7", "token_file": "token" }));
    let world = World::answering([
        session("A", "02:10:00+02:00"),
        response(503, ""),
        session("B", "01:00:00Z"),
    ]);
    for (token, wait, expected) in [
        ("first", 0, "A"),
        ("second", 5, "A"),
        ("second", 0, "A"),
        ("third", 1, "B"),
    ] {
        world.write("token", token);
        world.pause(MINUTE * wait);
        assert_eq!(signer(&client, &world), expected);
    }
    let logins = world.requests();
    assert_eq!(
        logins
            .iter()
            .map(|login| header(login, "authorization").unwrap())
            .collect::<Vec<_>>(),
        ["first", "second", "third"]
    );
    assert!(
        logins
            .iter()
            .all(|login| login.is_login
                && line(login) == "GET http://127.0.0.1:1/v1/credentials?id=7")
    );
}

#[test]
fn a_machines_keys_serve_past_their_end_without_a_login_for_each_request() {
    let client = using(json!({ "instance_url": "http://127.0.0.1:1" }));
    let world = World::answering([
        response(200, "ticket"),
        response(200, "weir@prod\n"),
        session("A", "00:00:00Z"),
    ]);
    world.pause(MINUTE);
    assert_eq!(
        [signer(&client, &world), signer(&client, &world)],
        ["A", "A"]
    );
    let logins = world.requests();
    let roles = "GET http://127.0.0.1:1/latest/meta-data/iam/security-credentials/";
    assert_eq!(
        logins.iter().map(line).collect::<Vec<_>>(),
        [
            "PUT http://127.0.0.1:1/latest/api/token",
            roles,
            &format!("{roles}weir@prod")
        ]
    );
    assert_eq!(
        logins
            .iter()
            .map(|login| header(login, "x-aws-ec2-metadata-token"))
            .collect::<Vec<_>>(),
        [None, Some("ticket"), Some("ticket")]
    );

    world
        .answers
        .borrow_mut()
        .push_back(Err(Error::unavailable("no answer in time")));
    let error = using(json!({ "instance_url": "http://127.0.0.1:1" }))
        .run(&world, Call::get("a").once())
        .unwrap_err();
    assert!(error.message.contains("hop limit"), "{error}");
}
