use std::collections::BTreeSet;

use super::{Keys, bare, key, text};

/// A program in another language has computed these keys from the description in `keys.rs`. Never
/// change them: a repair after an upgrade would send its records a second time.
#[test]
fn keys_are_frozen() {
    assert_eq!(
        key(&[text("a", 0, &["one"])]),
        "516b0290-4990-8b2a-b11f-ba206ced0469"
    );
    let runs = [
        text("a", 5, &["one", "", "three"]),
        text("a", 9, &["four"]),
        text("b", 0, &["five"]),
    ];
    assert_eq!(key(&runs), "6d1b0691-7c1d-861b-891e-29774933db89");
    assert_eq!(
        key(&[bare("a", 0, &[None, Some("x\ny")])]),
        "68aa9f3b-ab44-8fe2-aec4-df69dbb1eab2"
    );
    let long = "0123456789".repeat(10);
    assert_eq!(
        key(&[text("a", 0, &vec![long.as_str(); 1000])]),
        "716a5d58-424a-8dd6-a7d3-4ff17b193b55"
    );
}

#[test]
fn the_framing_does_not_change_a_key() {
    assert_eq!(
        key(&[text("a", 3, &["x", "", "yz"])]),
        key(&[bare("a", 3, &[Some("x"), Some(""), Some("yz")])])
    );
    // These values are hashed in several pieces if they have no line feeds.
    let long = "0123456789".repeat(10);
    assert_eq!(
        key(&[text("a", 0, &vec![long.as_str(); 1000])]),
        key(&[bare("a", 0, &vec![Some(long.as_str()); 1000])])
    );
}

/// The target drops a part whose key it knows. After a restore of the ledger, the same epoch can
/// hold any of these parts, so their keys must differ.
#[test]
fn other_records_have_another_key() {
    let parts = [
        bare("a", 0, &[Some("x"), Some("y")]),
        bare("b", 0, &[Some("x"), Some("y")]),
        bare("a", 1, &[Some("x"), Some("y")]),
        bare("a", 0, &[Some("x"), Some("z")]),
        bare("a", 0, &[Some("x")]),
        bare("a", 0, &[Some("x\ny"), Some("")]),
        bare("a", 0, &[Some("x"), Some("y\n")]),
        bare("a", 0, &[Some("x"), Some("")]),
        bare("a", 0, &[Some("x"), None]),
    ];
    let keys: BTreeSet<String> = parts.chunks(1).map(key).collect();
    assert_eq!(keys.len(), parts.len());
}

#[test]
fn another_ledger_pipeline_sink_or_epoch_has_another_key() {
    let scopes = [
        ("l", "ab", "c", 1),
        ("m", "ab", "c", 1),
        ("l", "a", "bc", 1),
        ("l", "ab", "d", 1),
        ("l", "ab", "c", 2),
    ];
    let keys = scopes.map(|(ledger, pipeline, sink, epoch)| {
        Keys::new(ledger, &pipeline.parse().unwrap(), &sink.parse().unwrap())
            .of(epoch, &[text("a", 0, &["x"])])
    });
    assert_eq!(BTreeSet::from(keys).len(), scopes.len());
}
