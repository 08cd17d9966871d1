//! The kinds of events in a run. The simulator counts them to show when one no longer occurs.

use std::fmt;

use weir_pipeline::codes;

macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident = $text:literal,)*) => {
        /// Something that is drawn, or that follows from what is drawn.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Kind {
            $($(#[$doc])* $kind,)*
        }

        impl Kind {
            /// All of them, in the order of the summary.
            pub const ALL: &[Kind] = &[$(Kind::$kind,)*];

            /// For people.
            pub fn text(self) -> &'static str {
                match self { $(Kind::$kind => $text,)* }
            }
        }
    };
}

kinds! {
    /// A process was killed at a moment of the clock.
    Crash = "host killed at some time",
    /// A process was killed between two steps.
    CrashAtStep = "host killed between two steps",
    /// It was stopped like with SIGSTOP.
    Freeze = "host frozen",
    /// It went on.
    Thaw = "host woken",
    /// It went on after another host had raised a generation.
    ZombieWoken = "host woken after it was replaced",
    /// SIGTERM.
    ShutdownAsked = "shutdown asked for",
    /// SIGHUP after a change of the pipeline.
    Reload = "configuration reloaded",
    /// Two processes that hold, or believe to hold, the pipeline.
    TakenOver = "lease taken from a silent host",
    /// A holder that gave it back, or is provably gone, or never was.
    Taken = "lease taken that nobody holds",
    /// A generation that waits longer before it strikes debts, because a host before it may be in
    /// the middle of a call.
    AfterSilence = "generation after a host that may live",
    /// A process noticed that it was replaced.
    LeaseLost = "lease lost",
    /// A start with another number of lanes than the generation before.
    OtherLanes = "restart with another number of lanes",
    /// A start with another delivery than the generation before.
    OtherDelivery = "restart with another delivery",
    /// A generation without a sink that the one before had.
    LeftOut = "sink taken out of the pipeline",
    /// A generation with a sink that the one before had not.
    PutBack = "sink put back into the pipeline",
    /// A sink could not be taken out, because something was owed to it.
    CannotLeaveOut = "sink not taken out, something is owed",
    /// No host can reach the ledger.
    LedgerDown = "ledger down",
    /// One host cannot reach the ledger.
    LedgerApart = "one host apart from the ledger",
    /// A target answers nothing.
    TargetDown = "target down",
    /// A target answers commits from a replica that lags behind.
    TargetLags = "target does not know yet",
    /// A target gave up everything prepared.
    TargetForgets = "target gives up what is prepared",
    /// A target no longer remembers what has ended.
    TargetForgetsLabels = "target forgets what has ended",
    /// A target takes for a while what it rejects otherwise.
    TargetIsLenient = "target takes everything",
    /// A decided part of the source reads differently for a while.
    SourceChanged = "decided records changed in the source",

    /// A call did nothing, and failed.
    CallLost = "call lost",
    /// A call was done, and failed.
    ReplyLost = "reply to a call lost",
    /// A call failed, and was done afterwards.
    CallLate = "call done after it failed",
    /// A commit or an abort arrived twice.
    CallTwice = "commit or abort arrived twice",
    /// A call took seconds.
    CallSlow = "call slow",
    /// A plugin was busy for seconds before it sent anything.
    CallBusy = "plugin busy before it sends",
    /// A call reached its limit.
    CallTimedOut = "call timed out",
    /// Something that a killed host had sent took effect afterwards.
    CallOfDead = "call of a killed host took effect",
    /// The plugin trapped.
    Trap = "plugin trapped",
    /// A ledger call was not done, and failed.
    LedgerNotDone = "ledger call failed, not done",
    /// A ledger call was done, and failed.
    LedgerDone = "ledger call failed, done",
    /// A ledger call failed, and was done afterwards.
    LedgerLate = "ledger call done after it failed",
    /// A ledger call took seconds.
    LedgerSlow = "ledger call slow",

    /// A generation was raised.
    GenerationRaised = "generation raised",
    /// A generation failed and the same process began again.
    Restarted = "generation failed, begun anew",
    /// A decision became durable.
    Decided = "epoch decided",
    /// One that lists every position although it is not the first.
    Snapshot = "later snapshot of all positions",
    /// A decision without handles.
    DecidedEmpty = "epoch decided without records",
    /// The outcome of a decision was unknown, and it turned out made.
    DecidedBefore = "decision found made when asked again",
    /// An old generation tried to decide.
    DecisionRefused = "decision refused",
    /// An old generation tried to confirm.
    ConfirmFenced = "confirmation refused",
    /// An old generation tried to replace.
    ReplaceFenced = "replacement refused",
    /// An old generation tried to strike a debt.
    DischargeFenced = "discharge refused",
    /// An old generation tried to record an attempt.
    AttemptFenced = "attempt refused",
    /// Two hosts raised at the same time.
    RaiseFenced = "raising refused",
    /// A record was rejected.
    Rejected = "record rejected",
    /// A target refused a transaction because of some of its records, and did not say which.
    Refused = "transaction refused because of some record",
    /// A transaction was tried to find such a record.
    Searched = "transaction to find a refused record",
    /// A pipeline had more dead letters than it allows.
    TooManyLetters = "too many dead letters",
    /// The source could not decode a record.
    Undecodable = "record not decoded",
    /// A dead letter was decided.
    Buried = "dead letter decided",
    /// An epoch began while another one was being prepared.
    FilledBeside = "epoch filled beside one being prepared",
    /// A decision was sent while the epoch after it was under way.
    DecidedBeside = "epoch decided beside the next one",

    /// A commit made records visible.
    Committed = "committed",
    /// A commit found them visible.
    AlreadyCommitted = "already committed",
    /// A commit was answered with unknown.
    Unknown = "verdict unknown",
    /// And so often that it is a person's question.
    AskOperator = "verdict unknown too often",
    /// A person found it visible.
    ResolvedCommitted = "resolved as committed",
    /// A person found that it is not.
    ResolvedLost = "resolved as lost",
    /// A commit was answered with lost.
    Lost = "verdict lost",
    /// A prepared transaction reached the end of its life.
    Expired = "prepared transaction expired",
    /// The host was killed before the attempt of a repair was recorded.
    KilledBeforeAttempt = "killed before a repair's attempt was recorded",
    /// Before its begin.
    KilledBeforeBegin = "killed before a repair's begin",
    /// Before its replacement was recorded.
    KilledBeforeReplace = "killed before a replacement was recorded",
    /// A replacement became durable.
    Replaced = "handle replaced",
    /// A handle of dead letters was filled again.
    LettersRefilled = "dead letters filled again",
    /// A handle with rejected records was filled again.
    RejectedRefilled = "handle filled again without what was rejected",
    /// A sink rejected in a replay what it had taken before.
    RejectedAgain = "replay rejected what was taken",
    /// The replacement was lost, too.
    ReplacementLost = "replacement lost",
    /// A replay read other bytes.
    ReplayDiffers = "replay found other bytes",
    /// A position did not fit what is before it.
    PositionDiffers = "position found other bytes before it",

    /// And something that was not decided was lost or forgotten by its target.
    ReadAgain = "undecided transaction lost, to be read again",
    /// Under at-most-once, an epoch was decided whose commits are made once.
    DecidedOnce = "epoch decided before its only commits",
    /// A record is missing at the end, as at-most-once allows.
    MissingAtTheEnd = "record missing, as at-most-once allows",
    /// A record is there more often, as at-least-once allows.
    DoubledAtTheEnd = "record doubled, as at-least-once allows",

    /// The pipeline was set back to an older epoch.
    Rewound = "set back to an older epoch",
    /// It was not, because something was not known to be visible.
    RewindRefused = "not set back, something is unconfirmed",
    /// `weir pause`.
    Paused = "pause recorded",
    /// `weir resume`.
    Resumed = "pipeline resumed",
    /// `weir rewind` under the lease of the paused pipeline.
    RewoundInPause = "paused pipeline set back",
    /// A command found that another process had taken the lease of the paused pipeline.
    CommandReplaced = "command on a paused pipeline replaced",
    /// A record is there once more for each time that it was read again on purpose.
    RewoundAtTheEnd = "record doubled on purpose",

    /// A record is not there, because its sink was left out when it was read.
    NotGivenAtTheEnd = "record missing where its sink was out",

    /// A decision of a pipeline with stateless steps.
    DecidedBehindSteps = "epoch decided behind steps",
    /// A repair applied the steps again.
    StepsRefilled = "handle filled again through steps",
    /// A decision with rows.
    WindowClosed = "windows closed",
    /// A decision with late records for a sink.
    LateKept = "late records kept",
    /// A decision with late records that no sink gets.
    LateDropped = "late records dropped",
    /// A repair read rows or late records from their file.
    OutputRefilled = "handle filled again from a window's file",
    /// A start read a state file.
    StateLoaded = "state loaded",
    /// A decision named a base with changes on top.
    ChangeDecided = "state decided as a change",
    /// A decision's change took the place of several.
    ChangesFolded = "changes folded into one",
    /// A rewind named an older state.
    StateRewound = "set back to an older state",
    /// A host asked for the names of the files.
    FolderListed = "state folder listed",
    /// A call to the state folder took seconds.
    FolderSlow = "state folder slow",
    /// A call to the state folder failed.
    FolderFails = "state folder failed",
    /// A host removed a whole file.
    FileRemoved = "window's file removed",
    /// A host removed what a crash or a failed write had left.
    PartialFileRemoved = "partial file removed",

    /// The deferred sink's target got a key that it knew.
    PartRepeated = "part repeated",
    /// A refused part was replaced by its halves.
    PartSplit = "part split",
    /// A sink got several transactions in one call.
    JointCommit = "joint commit",
    /// Smaller transactions took the place of a decided one.
    Rewritten = "rewritten in pieces",
    /// One of them was lost, or was still too large.
    PieceReplaced = "piece replaced",
    /// The records of a refused part became dead letters, or were skipped.
    PartRefused = "part refused",
    /// A spool was gone or damaged when a host opened it.
    SpoolHarmed = "spool gone or damaged",
    /// A mark was gone, torn, or that of another spool.
    MarkHarmed = "mark gone or damaged",
    /// A call to a folder of the deferred sink failed.
    SpoolFolderFails = "spool folder failed",

    /// A debt was written.
    DebtOwed = "debt owed",
    /// A debt was struck.
    DebtPaid = "debt paid",
    /// A pass aborted something that was there.
    Swept = "leftover aborted",
    /// A generation stepped down.
    SteppedDown = "generation stepped down",
    /// A host ended with commits outstanding.
    Outstanding = "ended with commits outstanding",
    /// A host saw the end of the input.
    EndOfInput = "end of input",
}

impl Kind {
    /// What a host that ends with that code has come to.
    pub(crate) fn of_code(code: &str) -> Option<Self> {
        let kinds = [
            (codes::RECORD_REJECTED, Self::RejectedAgain),
            (codes::RANGE_GONE, Self::ReplayDiffers),
            (codes::RANGE_CHANGED, Self::ReplayDiffers),
            (codes::TRANSACTION_UNKNOWN, Self::AskOperator),
            (codes::TRANSACTION_READ_AGAIN, Self::ReadAgain),
            (codes::DEAD_LETTER_THRESHOLD, Self::TooManyLetters),
            (codes::NARROW_LIMIT, Self::TooManyLetters),
            (codes::UNSETTLED_OBLIGATIONS, Self::CannotLeaveOut),
        ];
        kinds
            .into_iter()
            .find(|(known, _)| known.text == code)
            .map(|(_, kind)| kind)
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.text())
    }
}

/// How often each kind happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tally(Vec<u64>);

impl Default for Tally {
    fn default() -> Self {
        Self(vec![0; Kind::ALL.len()])
    }
}

impl Tally {
    /// Counts one.
    pub(crate) fn count(&mut self, kind: Kind) {
        self.0[kind as usize] += 1;
    }

    /// How often it happened.
    pub fn of(&self, kind: Kind) -> u64 {
        self.0[kind as usize]
    }

    /// Adds another run's.
    pub fn add(&mut self, other: &Tally) {
        for (sum, one) in self.0.iter_mut().zip(&other.0) {
            *sum += one;
        }
    }

    /// What never happened.
    pub fn never(&self) -> Vec<Kind> {
        Kind::ALL
            .iter()
            .copied()
            .filter(|kind| self.of(*kind) == 0)
            .collect()
    }
}
