//! The case about values that careless quoting or parsing changes. The target's types may not hold
//! them, so each value gets an epoch of its own, and the plugin may reject it.

use bytes::Bytes;
use weir_records::Format;

use crate::answer::{CaseExit, Checked};
use crate::trial::{OfferOutcome, Trial};

/// The awkward values, each as a description and the `id` and `product` of an order. Each text fits
/// a short column.
pub(super) const AWKWARD: [(&str, u64, &str); 6] = [
    ("quotes", 1, r#"it's 5", ok"#),
    ("backslashes", 2, r"C:\new\t\"),
    ("non-ASCII letters", 3, "Größe 大号"),
    ("four-byte UTF-8 characters", 4, "box 📦"),
    (
        "a number that no 64-bit float holds",
        (1 << 53) + 1,
        "anvil",
    ),
    (
        "the largest signed 64-bit number",
        i64::MAX.unsigned_abs(),
        "anvil",
    ),
];

pub(super) async fn awkward_values_arrive_unchanged(trial: &mut Trial) -> Checked {
    let bench = trial.bench.clone();
    if bench.samples.table().is_some() {
        return CaseExit::not_applicable(
            "with `types`, the case about the values of a table tests these values instead",
        );
    }
    if !bench.samples.are_generated {
        let why = "the config has its own records; add such values under `input`";
        bench.skip(
            "quotes, backslashes, non-ASCII letters and 64-bit numbers",
            why,
        );
        return CaseExit::not_applicable(why);
    }
    for (what, id, product) in AWKWARD {
        let record = Bytes::from(record(bench.samples.input.format, id, product));
        let written = format!("the suite wrote a record with {what}");
        let outcome = trial
            .offer_record(record)
            .await
            .map_err(|exit| exit.after(&written))?
            .outcome;
        if let OfferOutcome::Stopped(message) = outcome {
            let expected = "success; if the target's types cannot hold the value, a rejection or \
                            the error bad-data";
            return Err(CaseExit::found(
                "the result for that record",
                expected,
                format!("the error refused: {message}"),
            )
            .after(&written));
        }
        if outcome.objection().is_some() {
            bench.skip(format!("a record with {what}"), "the plugin rejected it");
        }
        trial
            .shows_exactly(&format!("after a record with {what}"))
            .await?;
    }
    Ok(())
}

/// Makes a record with the same fields as the generated orders.
fn record(format: Format, id: u64, product: &str) -> String {
    let created = "2024-01-01 00:00:00";
    match format {
        Format::Json => {
            let product = serde_json::Value::from(product);
            format!(
                r#"{{"id":{id},"customer":"c00001","product":{product},"quantity":1,"price":1.25,"created":"{created}"}}"#
            )
        }
        Format::Csv if product.contains('"') => format!(
            "{id},c00001,\"{}\",1,1.25,{created}",
            product.replace('"', "\"\"")
        ),
        Format::Csv => format!("{id},c00001,{product},1,1.25,{created}"),
        Format::Lines | Format::Opaque => format!("record {id} with {product}"),
    }
}
