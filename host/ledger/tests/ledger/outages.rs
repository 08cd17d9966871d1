//! Cuts the connection to PostgreSQL at every point. Each call returns the right answer or
//! "unavailable", and a retry finds out the outcome. The result must match a memory ledger that ran
//! the same calls without an outage.

use std::sync::Arc;
use std::time::{Duration, Instant};

use sqlx::postgres::{PgConnectOptions, PgConnection};
use sqlx::{ConnectOptions, Executor};
use weir_ledger::{
    Decided, Holder, Ledger, LedgerError, MemoryLedger, PostgresLedger, PostgresUrl,
};
use weir_protocol::{Answer, AttemptRecord, Decision, Epoch, Generation, Replacement, Resolution};

use crate::postgres;
use crate::proxy::{At, Fault, Proxy};
use crate::support::*;

/// Most requests that a method sends, including those to connect.
const MOST_QUESTIONS: u64 = 100;

/// A ledger's methods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Method {
    TakeLease,
    Heartbeat,
    WriteStatus,
    ReleaseLease,
    Peek,
    Times,
    Pipelines,
    RaiseGeneration,
    Decide,
    Confirm,
    Replace,
    RecordAttempt,
    SaveScanState,
    ScanState,
    Discharge,
    StepDown,
    Resolve,
}

/// A pipeline in the middle of its life, with something to do for every method.
struct Scene {
    holder: Holder,
    decided: Decision,
    next: Decision,
    replacement: Replacement,
    attempt: AttemptRecord,
}

impl Scene {
    /// Sets up a ledger: generation 2 runs, generation 1 owes a sweep, epoch 1 is decided and
    /// unconfirmed, and the lease is held.
    async fn play(ledger: Arc<dyn Ledger>, holder: &Holder) -> Self {
        ledger.take_lease(holder, None).await.unwrap();
        Host::start(ledger.clone()).await;
        let mut host = Host::start(ledger).await;
        let decided = host.decide(&[]).await;
        Self {
            holder: holder.clone(),
            next: host.draft(),
            replacement: host.replacement(&decided, 2),
            attempt: host.attempt(Epoch(2), 3),
            decided,
        }
    }

    /// Makes the call, and returns its answer in a form that can be compared between ledgers.
    async fn call(&self, ledger: &dyn Ledger, method: Method) -> Result<String, LedgerError> {
        let name = pipeline();
        let ours = Generation(2);
        let done = |()| "done".to_owned();
        match method {
            Method::TakeLease => ledger
                .take_lease(&self.holder, None)
                .await
                .map(|answer| format!("{answer:?}")),
            Method::Heartbeat => ledger.heartbeat(&self.holder).await.map(done),
            Method::WriteStatus => ledger.write_status(&self.holder, b"well").await.map(done),
            Method::ReleaseLease => ledger.release_lease(&self.holder).await.map(done),
            Method::Peek => ledger.peek(&name).await.map(|facts| format!("{facts:?}")),
            Method::Times => ledger.times(&name).await.map(|_| "done".to_owned()),
            Method::Pipelines => ledger
                .pipelines()
                .await
                .map(|pipelines| format!("{pipelines:?}")),
            Method::RaiseGeneration => ledger
                .raise_generation(&name, ours, &manifest())
                .await
                .map(|facts| format!("{:?}", facts.get())),
            Method::Decide => ledger
                .decide(&self.next, &confirmations(&self.decided))
                .await
                .map(|decided| match decided {
                    Decided::Made(decision) => format!("made {:?}", decision.get()),
                    Decided::Refused { .. } => "refused".to_owned(),
                }),
            Method::Confirm => ledger
                .confirm(&name, ours, &confirmations(&self.decided))
                .await
                .map(done),
            Method::Replace => ledger
                .replace(&name, ours, &self.replacement)
                .await
                .map(|durable| format!("{:?}", durable.get())),
            Method::RecordAttempt => ledger
                .record_attempt(&name, ours, &self.attempt, &[])
                .await
                .map(done),
            Method::SaveScanState => ledger
                .save_scan_state(&name, ours, b"seen", false)
                .await
                .map(done),
            Method::ScanState => ledger
                .scan_state(&name)
                .await
                .map(|scan_state| format!("{scan_state:?}")),
            Method::Discharge => ledger.discharge(&name, ours, Generation(1)).await.map(done),
            Method::StepDown => ledger.step_down(&name, ours).await.map(done),
            Method::Resolve => {
                let label = self.decided.handles[0].transaction.label.clone();
                ledger
                    .resolve(
                        &name,
                        &Resolution {
                            label,
                            answer: Answer::Committed,
                        },
                    )
                    .await
                    .map(done)
            }
        }
    }
}

/// A ledger in a separate schema, the same ledger through a proxy, and an administrator's
/// connection.
struct Bench {
    direct: Arc<PostgresLedger>,
    proxied: PostgresLedger,
    proxy: Proxy,
    admin: PgConnection,
}

impl Bench {
    async fn new() -> Self {
        let text = postgres::url_of_new_schema();
        let url = PostgresUrl::parse(&text).unwrap();
        let direct = Arc::new(PostgresLedger::open(&url, true).await.unwrap().0);
        let proxy = Proxy::before(&text).await;
        let proxied = PostgresLedger::open(&PostgresUrl::parse(proxy.url()).unwrap(), false)
            .await
            .unwrap()
            .0;
        let options: PgConnectOptions = postgres::url().parse().unwrap();
        let admin = options
            .options([("search_path", url.schema())])
            .connect()
            .await
            .unwrap();
        Self {
            direct,
            proxied,
            proxy,
            admin,
        }
    }

    /// Reopens the ledger through the proxy. Leaves it unconnected if the next call should connect.
    async fn reopen(&mut self, from: From) {
        self.proxied = PostgresLedger::open(&PostgresUrl::parse(self.proxy.url()).unwrap(), false)
            .await
            .unwrap()
            .0;
        if from == From::Connecting {
            self.proxy.fail(At::Saying("COMMIT\0"), Fault::Before);
            let nobody = Holder {
                id: "nobody".to_owned(),
                ..Holder::this_process().unwrap()
            };
            self.proxied.release_lease(&nobody).await.unwrap_err();
        }
    }

    async fn empty(&mut self) {
        self.admin
            .execute("TRUNCATE pipeline, lease CASCADE")
            .await
            .unwrap();
    }
}

/// Which requests are cut. Every method connects in the same way, so only some methods test that
/// part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum From {
    Connecting,
    Begin,
}

/// Cuts the connection at every request of a method, both before the server sees it and after the
/// server has answered.
async fn cut_everywhere(method: Method, from: From) {
    let mut bench = Bench::new().await;
    let holder = Holder::this_process().unwrap();
    let scene = Scene::play(bench.direct.clone(), &holder).await;
    bench.reopen(from).await;
    bench.proxy.fail(At::Number(u64::MAX), Fault::Before);
    scene.call(&bench.proxied, method).await.unwrap();
    let asked = bench.proxy.asked();
    let first = if from == From::Connecting {
        1
    } else {
        asked.begin
    };
    assert!(
        0 < first && first + 2 <= asked.all && asked.all < MOST_QUESTIONS,
        "{asked:?}"
    );
    for fault in [Fault::Before, Fault::After] {
        for number in first..=asked.all {
            bench.reopen(from).await;
            bench.empty().await;
            let scene = Scene::play(bench.direct.clone(), &holder).await;
            let memory = MemoryLedger::new(bench.direct.id());
            Scene::play(Arc::new(memory.clone()), &holder).await;
            let right = scene.call(&memory, method).await.unwrap();
            let place = format!("{method:?}, {fault:?} question {number} of {asked:?}");

            bench.proxy.fail(At::Number(number), fault);
            match scene.call(&bench.proxied, method).await {
                Ok(answer) => assert_eq!(answer, right, "{place}"),
                Err(LedgerError::Unavailable { .. }) => {}
                Err(error) => panic!("{place}: {error}"),
            }
            assert!(bench.proxy.heal(), "{place}: it was never reached");
            match scene.call(&bench.proxied, method).await {
                Ok(answer) => assert_eq!(answer, right, "{place}, again"),
                // This host or another one has already raised it. Re-read, and raise the next
                // generation.
                Err(LedgerError::Fenced {
                    found: Generation(3),
                    ..
                }) if method == Method::RaiseGeneration => {}
                Err(error) => panic!("{place}, again: {error}"),
            }
            let facts = (
                bench.direct.peek(&pipeline()).await.unwrap(),
                memory.peek(&pipeline()).await.unwrap(),
            );
            assert_eq!(facts.0, facts.1, "{place}");
        }
    }
}

macro_rules! cut_everywhere {
    ($($name:ident: $method:ident from $from:ident,)*) => {
        mod every_question {
            $(#[tokio::test] async fn $name() { super::cut_everywhere(super::Method::$method, super::From::$from).await })*
        }
    };
}

cut_everywhere! {
    of_take_lease: TakeLease from Begin,
    of_heartbeat: Heartbeat from Connecting,
    of_write_status: WriteStatus from Begin,
    of_release_lease: ReleaseLease from Begin,
    of_peek: Peek from Connecting,
    of_times: Times from Begin,
    of_pipelines: Pipelines from Begin,
    of_raise_generation: RaiseGeneration from Begin,
    of_decide: Decide from Connecting,
    of_confirm: Confirm from Begin,
    of_replace: Replace from Begin,
    of_record_attempt: RecordAttempt from Begin,
    of_save_scan_state: SaveScanState from Begin,
    of_scan_state: ScanState from Begin,
    of_discharge: Discharge from Begin,
    of_step_down: StepDown from Begin,
    of_resolve: Resolve from Begin,
}

#[tokio::test]
async fn a_lost_answer_to_commit_is_told_apart_after_another_generation_came() {
    for (fault, is_made) in [(Fault::Before, false), (Fault::After, true)] {
        let bench = Bench::new().await;
        let scene = Scene::play(bench.direct.clone(), &Holder::this_process().unwrap()).await;
        bench.proxy.fail(At::Saying("COMMIT\0"), fault);
        let answer = bench.proxied.decide(&scene.next, &[]).await;
        assert!(
            matches!(answer, Err(LedgerError::Unavailable { .. })),
            "{answer:?}"
        );
        Host::start(bench.direct.clone()).await;
        match bench.proxied.decide(&scene.next, &[]).await.unwrap() {
            Decided::Made(made) => assert!(is_made && *made.get() == scene.next),
            Decided::Refused { generation, head } => {
                assert!(!is_made);
                assert_eq!(
                    (generation, head),
                    (Generation(3), scene.decided.head().unwrap())
                );
            }
        }
    }
}

/// A host that freezes right before its COMMIT keeps the pipeline's lock, and the server does not
/// notice. The next host must get through. The frozen host's decision must fail when it wakes up.
#[tokio::test]
async fn a_host_frozen_within_a_transaction_does_not_keep_the_next_one_out() {
    let bench = Bench::new().await;
    let holder = Holder::this_process().unwrap();
    let scene = Scene::play(bench.direct.clone(), &holder).await;
    bench.proxy.fail(At::Saying("COMMIT\0"), Fault::Silence);
    let frozen = bench.proxied.decide(&scene.next, &[]);
    let takeover = async {
        while !bench.proxy.has_failed() {
            tokio::task::yield_now().await;
        }
        let since = Instant::now();
        let facts = bench
            .direct
            .raise_generation(&pipeline(), Generation(2), &manifest())
            .await
            .unwrap();
        assert_eq!(facts.get().head, scene.decided.head().unwrap());
        since.elapsed()
    };
    let (frozen, waited) = tokio::join!(frozen, takeover);
    assert!(
        matches!(frozen, Err(LedgerError::Unavailable { .. })),
        "{frozen:?}"
    );
    assert!(
        waited > Duration::from_secs(1),
        "it did not have to wait: nothing was locked"
    );
    assert!(matches!(
        bench.proxied.decide(&scene.next, &[]).await.unwrap(),
        Decided::Refused {
            generation: Generation(3),
            ..
        }
    ));
}

/// A silently dropped connection times out at its next answer, and is replaced.
#[tokio::test]
async fn a_connection_that_says_nothing_is_given_up_and_replaced() {
    let bench = Bench::new().await;
    let holder = Holder::this_process().unwrap();
    Scene::play(bench.direct.clone(), &holder).await;
    bench.proxied.heartbeat(&holder).await.unwrap();
    bench.proxy.fail(At::Saying("BEGIN"), Fault::Silence);
    bench.proxied.heartbeat(&holder).await.unwrap();
    assert!(bench.proxy.heal());
}

#[tokio::test]
async fn a_server_that_cannot_be_reached_is_unavailable() {
    let closed = std::net::TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap()
        .port();
    let url = PostgresUrl::parse(&format!("postgres://weir:none@127.0.0.1:{closed}/weir")).unwrap();
    let error = PostgresLedger::open(&url, true).await.unwrap_err();
    assert!(
        matches!(error, LedgerError::Unavailable { .. })
            && error.code().retry == weir_protocol::Retry::Later,
        "{error}"
    );
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = silent.local_addr().unwrap().port();
    let url = PostgresUrl::parse(&format!("postgres://weir:none@127.0.0.1:{port}/weir")).unwrap();
    let error = PostgresLedger::open(&url, true).await.unwrap_err();
    assert!(matches!(error, LedgerError::Unavailable { .. }), "{error}");
}

mod faults_long {
    use super::*;

    /// The number of requests that create a ledger. It grows with each migration.
    async fn requests_of_a_creation() -> u64 {
        let proxy = Proxy::before(&postgres::url_of_new_schema()).await;
        proxy.fail(At::Number(u64::MAX), Fault::Before);
        let _ledger = PostgresLedger::open(&PostgresUrl::parse(proxy.url()).unwrap(), true)
            .await
            .unwrap();
        proxy.asked().all
    }

    #[tokio::test]
    async fn creation_that_is_cut_anywhere_leaves_nothing_or_a_whole_ledger() {
        let requests = requests_of_a_creation().await;
        assert!(requests > 0);
        for fault in [Fault::Before, Fault::After] {
            for number in 1..=requests {
                let text = postgres::url_of_new_schema();
                let proxy = Proxy::before(&text).await;
                proxy.fail(At::Number(number), fault);
                let cut =
                    PostgresLedger::open(&PostgresUrl::parse(proxy.url()).unwrap(), true).await;
                assert!(proxy.heal(), "question {number} of {requests} never came");
                let made = match &cut {
                    Ok((ledger, created)) => {
                        assert!(created);
                        Some(ledger.id())
                    }
                    Err(LedgerError::Unavailable { .. }) => None,
                    Err(error) => panic!("{fault:?} question {number}: {error}"),
                };
                let (ledger, _) = PostgresLedger::open(&PostgresUrl::parse(&text).unwrap(), true)
                    .await
                    .unwrap();
                assert!(made.is_none_or(|id| id == ledger.id()));
                assert_eq!(ledger.pipelines().await.unwrap(), []);
            }
        }
    }
}
