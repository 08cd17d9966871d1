//! Kills at random moments, a target that drops every fifth answer, and spools that get deleted.

use std::time::Duration;

use weir_tests::host::{Host, eventually};
use weir_tests::moments::Moments;
use weir_tests::orders;
use weir_tests::soak::size;
use weir_tests::webhook::{Reply, Webhook};

use super::fixture::{Keys, Pipeline, REPAIR, USUAL};

fn drop_every_fifth(webhook: &Webhook) {
    webhook.reply(|number, _| {
        if number.is_multiple_of(5) {
            Reply::DropAnswer
        } else {
            Reply::Accept
        }
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn kills_lost_answers_and_deleted_spools_lose_and_double_nothing() {
    let kills: u32 = size(5, 100);
    let records = 1_000 + 200 * u64::from(kills);
    // So slow that the source outlasts the kills.
    let [slow, fast] = [", rate: 100", ""]
        .map(|rate| format!("generate: {{ records: {records}, splits: 4{rate} }}"));
    let pipeline = Pipeline {
        read: orders::first(records).await,
        ..Pipeline::new(USUAL)
    };
    let (webhook, mut moments) = (&pipeline.webhook, Moments::new("kills of a deferred sink"));
    drop_every_fifth(webhook);
    for kill in 0..kills {
        let config = format!("max_records: {}", 2 + kill % 5);
        pipeline.configure(Keys {
            source: &slow,
            lanes: 1 + kill % 3,
            checkpoint: "interval: 150ms, records: 50",
            config: &config,
            ..USUAL
        });
        let (before, mut host) = (webhook.stored().len(), Host::start(&pipeline.config, &[]));
        host.runs_until("a new part arrives", async || {
            webhook.stored().len() > before
        })
        .await;
        tokio::time::sleep(moments.within(Duration::from_millis(300))).await;
        let loses_spools = kill % 3 == 1;
        if loses_spools {
            // So that one of them is owed, and partly at the target.
            webhook.reply(|_, _| Reply::DropAnswer);
            let before = webhook.requests().len();
            host.runs_until("an answer is lost", async || {
                webhook.requests().len() > before
            })
            .await;
        }
        assert!(host.kill().await, "the source ended before the kill");
        if loses_spools {
            pipeline.delete_spools();
            drop_every_fifth(webhook);
        }
    }

    pipeline.configure(Keys {
        source: &fast,
        lanes: 2,
        checkpoint: "interval: 1s",
        config: "max_records: 100",
        ..USUAL
    });
    let host = Host::start(&pipeline.config, &[]);
    eventually("the rest arrives", async || webhook.count() >= records).await;
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    pipeline.assert_done();
    let repairs = end.log.matches(REPAIR).count();
    println!(
        "{kills} kills, {repairs} repairs, {} repeated requests: {records} records, 0 lost, 0 \
         doubled",
        pipeline.repeats()
    );
    assert!(repairs >= kills as usize / 3, "{}", end.log);
}
