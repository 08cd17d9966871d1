//! Ledger entries like those that a host writes.

use weir_ledger::{Ledger as _, SqliteLedger};
use weir_protocol::{
    Attempt, Confirmation, Decision, Delivery, Epoch, Generation, Hash, Head, Labels, Lane,
    Manifest, PipelineId, Position, PreparedHandle, SinkId, SinkManifest, Slice, SplitId, Verdict,
};

/// Two sinks, and one lane.
pub(super) fn manifest() -> Manifest {
    let sink = |name: &str| SinkManifest {
        sink: SinkId::try_from(name.to_owned()).unwrap(),
        plugin: name.to_owned(),
        version: "0.1.0".to_owned(),
        digest: Hash::of(name.as_bytes()),
        target: name.to_owned(),
        handle_formats: vec!["v1".to_owned()],
        settle_ms: 0,
        call_ms: 0,
        prepared_lifetime_s: None,
        shown_as: None,
        also_known_as: vec![],
        labels_kept_s: None,
        dead_letters: false,
    };
    Manifest {
        lanes: 1,
        source: "test".to_owned(),
        delivery: Delivery::ExactlyOnce,
        sinks: vec![sink("archive"), sink("doris")],
        after_silence: false,
        window: None,
        past: Default::default(),
    }
}

/// An epoch on top of another one, with a handle for each sink.
pub(super) fn decision(
    ledger: &SqliteLedger,
    pipeline: &PipelineId,
    base: Head,
    records: u64,
) -> Decision {
    let labels = Labels::new(ledger.id(), pipeline.clone());
    let split = SplitId::try_from("s".to_owned()).unwrap();
    let to = Position(records.to_be_bytes().into());
    let epoch = base.epoch.next();
    let slice = Slice {
        split: split.clone(),
        from: None,
        to: to.clone(),
        first: 0,
        skipped: 0,
        records,
        gaps: 0,
        bytes: records * 10,
        tail: Hash::of(b""),
        content: None,
    };
    let handles = ["archive", "doris"].map(|sink| {
        let sink = SinkId::try_from(sink.to_owned()).unwrap();
        let transaction = labels
            .transaction(&sink, Generation(1), epoch, Lane(0), Attempt::FIRST)
            .unwrap();
        PreparedHandle {
            transaction,
            format: "v1".to_owned(),
            handle: vec![1],
            held: None,
            slices: vec![slice.clone()],
            rejected: Vec::new(),
            dead_letters: Vec::new(),
            piece: None,
            routed: None,
        }
    });
    Decision {
        pipeline: pipeline.clone(),
        generation: Generation(1),
        epoch,
        base: base.epoch,
        base_hash: base.hash,
        snapshot: base.epoch == Epoch::GENESIS,
        positions: [(split, to)].into(),
        handles: handles.to_vec(),
        once: Vec::new(),
        rewound_to: None,
        seeks: Default::default(),
        finished: Vec::new(),
        state: None,
        routed: Default::default(),
    }
}

/// Confirmations of a decision's first handles.
pub(super) fn confirm(decision: &Decision, handles: usize) -> Vec<Confirmation> {
    let confirmation = |handle: &PreparedHandle| Confirmation {
        epoch: decision.epoch,
        label: handle.transaction.label.clone(),
        verdict: Verdict::Committed,
    };
    decision
        .handles
        .iter()
        .take(handles)
        .map(confirmation)
        .collect()
}
