//! A sink that is compiled into the host takes the place of a plugin, and is held to the same
//! contract.

use std::path::PathBuf;

use weir_engine::{
    Engine, EngineOptions, ErrorKind, Grants, Limits, NativeSink, Natives, RawError,
};
use weir_protocol::{Label, Transaction, Verdict};
use weir_records::{
    Batch, Description, Guarantee, OpenRequest, Prepared, Profile, Rejection, Role, codes,
};

use crate::support::{commit_permit, component, lines, request, transaction};

/// Takes everything, and rejects what its config says.
#[derive(Default)]
struct Greedy {
    rejects: Option<u32>,
    records: u64,
}

impl NativeSink for Greedy {
    fn describe(&mut self) -> Description {
        Description {
            name: "greedy".to_owned(),
            version: "1".to_owned(),
            summary: "Takes everything.".to_owned(),
            documentation: String::new(),
            config_schema: serde_json::json!({ "type": "object" }),
            guarantee: Guarantee::ExactlyOnce,
            handle_formats: vec!["greedy-1".to_owned()],
            needs: Vec::new(),
        }
    }

    fn open(&mut self, request: &OpenRequest, _: Role) -> Result<Profile, RawError> {
        let config: serde_json::Value = serde_json::from_str(&request.config_json).unwrap();
        if config["refuse"] == true {
            return Err(RawError::new(ErrorKind::Refused, "asked to".to_owned()));
        }
        self.rejects = config["rejects"]
            .as_u64()
            .and_then(|index| u32::try_from(index).ok());
        Ok(Profile {
            target: "nowhere".to_owned(),
            also_known_as: vec![],
            ..Profile::default()
        })
    }

    fn begin(&mut self, _: &Transaction) -> Result<(), RawError> {
        Ok(())
    }

    fn invoke(
        &mut self,
        _: &Label,
        batch: &Batch,
        _: &Profile,
    ) -> Result<Vec<Rejection>, RawError> {
        self.records += u64::from(batch.count);
        Ok(self
            .rejects
            .iter()
            .map(|&index| Rejection {
                index,
                reason: "asked to".to_owned(),
            })
            .collect())
    }

    fn precommit(&mut self, _: &Label) -> Result<Prepared, RawError> {
        Ok(Prepared {
            handle: self.records.to_string().into_bytes(),
            records: Some(self.records),
        })
    }

    fn commit(&mut self, _: &Transaction, handle: &[u8]) -> Result<Verdict, RawError> {
        Ok(if handle == b"2" {
            Verdict::Committed
        } else {
            Verdict::Lost
        })
    }

    fn abort(&mut self, _: &Transaction) -> Result<(), RawError> {
        Ok(())
    }
}

/// An engine in which it takes the place of a plugin that does nothing in `describe` but trap.
fn engine() -> (Engine, PathBuf) {
    let natives =
        Natives::default().with("describe-trap", |_: &Grants| Box::new(Greedy::default()));
    let engine = Engine::new(EngineOptions {
        natives,
        ..EngineOptions::default()
    })
    .unwrap();
    (engine, component("test-guests/describe-trap.wasm"))
}

#[tokio::test]
async fn it_takes_the_place_of_the_plugin_of_its_name_and_no_other() {
    let (engine, file) = engine();
    let plugin = engine.load(&file).await.unwrap();
    assert_eq!(
        (plugin.name(), plugin.description().name.as_str()),
        ("describe-trap", "greedy")
    );
    assert_eq!(
        plugin.inspection().bytes,
        std::fs::metadata(&file).unwrap().len(),
        "the file is looked at all the same"
    );
    let other = engine
        .load(&component("test-guests/describe-garbage.wasm"))
        .await;
    assert!(other.is_err(), "a plugin of another name is WebAssembly");
    let without = Engine::new(EngineOptions::default()).unwrap();
    assert!(
        without.load(&file).await.is_err(),
        "and so is every plugin where the host has no native sinks"
    );
}

#[tokio::test]
async fn it_lives_the_life_of_a_sink() {
    let (engine, file) = engine();
    let plugin = engine.load(&file).await.unwrap();
    let request = request(serde_json::json!({}));
    let limits = Limits::default();
    let grants = Grants::default();
    let writer = plugin
        .open_writer(&request, &grants, &limits)
        .await
        .unwrap();
    let mut open = writer.begin(&transaction(1)).await.unwrap();
    assert_eq!(open.invoke(&lines(0, &["a", "b"])).await.unwrap(), []);
    let (writer, prepared) = open.precommit().await.unwrap();
    writer.close().await.unwrap();
    let mut committer = plugin
        .open_committer(&request, &grants, &limits)
        .await
        .unwrap();
    let permit = commit_permit(&transaction(1), "greedy-1", prepared.handle);
    assert_eq!(committer.commit(permit).await.unwrap(), Verdict::Committed);
}

#[tokio::test]
async fn what_it_answers_is_checked_like_a_plugins_answers() {
    let (engine, file) = engine();
    let plugin = engine.load(&file).await.unwrap();
    let limits = Limits::default();
    let grants = Grants::default();
    let refused = plugin
        .open_writer(
            &request(serde_json::json!({ "refuse": true })),
            &grants,
            &limits,
        )
        .await
        .err()
        .unwrap();
    assert_eq!(refused.code(), codes::PLUGIN_REFUSED);
    let writer = plugin
        .open_writer(
            &request(serde_json::json!({ "rejects": 2 })),
            &grants,
            &limits,
        )
        .await
        .unwrap();
    let mut open = writer.begin(&transaction(1)).await.unwrap();
    let outside = open.invoke(&lines(0, &["a", "b"])).await.unwrap_err();
    assert_eq!(outside.code(), codes::PLUGIN_REJECTION);
    open.close().await.unwrap();
}
