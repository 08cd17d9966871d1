//! Values that careless quoting or parsing changes. The target's types may not hold them, so each
//! goes alone, and the plugin may reject it.

use bytes::Bytes;
use weir_records::{Batch, Format};

use crate::verify::answer::{Checked, Halt, Kind};
use crate::verify::trial::{Ready, Trial};

/// What is awkward, with an order's `id` and `product`. Each text fits a short column.
const AWKWARD: [(&str, u64, &str); 6] = [
    ("quotes", 1, r#"it's 5", ok"#),
    ("backslashes", 2, r"C:\new\t\"),
    ("letters beyond ASCII", 3, "Größe 大号"),
    ("letters of four bytes", 4, "box 📦"),
    ("a number that no 64-bit float holds", (1 << 53) + 1, "anvil"),
    ("the largest signed 64-bit number", i64::MAX.unsigned_abs(), "anvil"),
];
const EXPECTED: &str = "success; if the target's types cannot hold the value, a rejection or the error bad-data";

pub(super) async fn awkward_values_arrive_unchanged(trial: &mut Trial) -> Checked {
    let bench = trial.bench.clone();
    if !bench.samples.are_generated() {
        let why = "the config has its own records; add such values under `input`";
        bench.skip("quotes, backslashes, letters beyond ASCII and 64-bit numbers", why);
        return Halt::not_applicable(why);
    }
    for (what, id, product) in AWKWARD {
        let record = Bytes::from(record(bench.samples.input().format, id, product));
        let batch = bench.samples.batch_of(&trial.split("")?, trial.take_numbers(1), &[record], None);
        let is_taken = if bench.plugin.is_deferred() { send(trial, batch).await } else { write(trial, &batch).await };
        if !is_taken.map_err(|halt| halt.after(&format!("the suite wrote a record with {what}")))? {
            bench.skip(format!("a record with {what}"), "the plugin rejected it");
        }
        trial.shows_exactly(&format!("after a record with {what}")).await?;
    }
    Ok(())
}

/// It has the fields of the generated orders.
fn record(format: Format, id: u64, product: &str) -> String {
    let created = "2024-01-01 00:00:00";
    match format {
        Format::Json => {
            let product = serde_json::Value::from(product);
            format!(r#"{{"id":{id},"customer":"c00001","product":{product},"quantity":1,"price":1.25,"created":"{created}"}}"#)
        }
        Format::Csv if product.contains('"') => format!("{id},c00001,\"{}\",1,1.25,{created}", product.replace('"', "\"\"")),
        Format::Csv => format!("{id},c00001,{product},1,1.25,{created}"),
        Format::Lines | Format::Opaque => format!("record {id} with {product}"),
    }
}

fn is_allowed<T>(answer: &Result<T, Kind>) -> bool {
    matches!(answer, Ok(_) | Err(Kind::BadData))
}

/// Returns whether the plugin took the record.
async fn send(trial: &mut Trial, batch: Batch) -> Checked<bool> {
    let (mut sender, part) = (trial.committer().await?, trial.part_of(vec![batch])?);
    let answer = sender.send_at_last(&part).await.is(EXPECTED, is_allowed)?;
    sender.end().await?;
    Ok(answer.is_ok())
}

/// Returns whether the plugin took the record.
async fn write(trial: &mut Trial, batch: &Batch) -> Checked<bool> {
    let (mut writer, claim) = (trial.writer().await?, trial.claim()?);
    writer.write(&claim, &[]).await?;
    let prepared = match writer.invoke(&claim, batch).await.is(EXPECTED, is_allowed)? {
        Ok(rejected) if rejected.is_empty() => writer.precommit(&claim).await.is(EXPECTED, is_allowed)?.ok(),
        Ok(_) | Err(_) => None,
    };
    writer.end().await?;
    let Some(prepared) = prepared else { return trial.discard(&claim).await.map(|()| false) };
    let mut committer = trial.committer().await?;
    trial.commit(&mut committer, &mut Ready::new(&claim, prepared.handle)).await?;
    committer.end().await.map(|()| true)
}
