//! Every limit of this crate. The configurable ones are fields of [`Limits`], and the others are
//! constants.

use std::time::Duration;

/// Largest plugin file, in bytes. A Python component is 18 MB.
pub const MAX_COMPONENT_BYTES: u64 = 256 * 1024 * 1024;
/// Longest `describe` and the instantiation before it.
pub const DESCRIBE_LIMIT: Duration = Duration::from_secs(20);
/// How often the thread that interrupts running plugins ticks: a plugin in a loop gives its thread
/// back this often.
pub const EPOCH_TICK: Duration = Duration::from_millis(10);

/// Longest plugin name and version in a description, in bytes.
pub const MAX_NAME_BYTES: usize = 64;
/// Longest summary in a description, in bytes.
pub const MAX_SUMMARY_BYTES: usize = 512;
/// Longest documentation in a description, in bytes.
pub const MAX_DOCUMENTATION_BYTES: usize = 256 * 1024;
/// Longest config schema in a description, in bytes.
pub const MAX_SCHEMA_BYTES: usize = 1024 * 1024;
/// Most handle formats, and most needs, in a description.
pub const MAX_DESCRIPTION_ITEMS: usize = 64;
/// Longest name of a handle format, in bytes.
pub const MAX_FORMAT_BYTES: usize = 64;
/// Longest target in a profile, in bytes. It is kept in the ledger.
pub const MAX_TARGET_BYTES: usize = 1024;
/// The most columns that a sink may report for its table.
pub const MAX_TABLE_COLUMNS: usize = 4096;
/// Most other names of a target in a profile. They are kept in the ledger.
pub const MAX_OTHER_NAMES: usize = 64;
/// Longest message of an error, in bytes; the rest is cut.
pub const MAX_MESSAGE_BYTES: usize = 4096;
/// Longest target code of an error, in bytes; the rest is cut.
pub const MAX_TARGET_CODE_BYTES: usize = 128;
/// Longest wait that a plugin can ask for before a retry.
pub const MAX_RETRY_AFTER: Duration = Duration::from_secs(600);

/// Table elements of one instance, all tables together. StarlingMonkey, the largest seen, has some
/// ten thousand.
pub const MAX_TABLE_ELEMENTS: usize = 1_000_000;
/// Core instances, memories and tables of one component instance, each. componentize-py makes some
/// thirty.
pub const MAX_CORE_ITEMS: usize = 1_000;
/// Host objects (streams, requests, pollables) that an instance may hold at one time.
pub const MAX_RESOURCES: usize = 10_000;
/// The most bytes that one call may carry from the plugin to the host, as results or as arguments
/// of imports. The largest legitimate transfer is a 1 MiB write to a request body.
pub const MAX_TRANSFER_BYTES: usize = 8 * 1024 * 1024;
/// The same for a step, which returns the output of a whole batch. One record may have 32 MiB.
pub const MAX_STEP_TRANSFER_BYTES: usize = 128 * 1024 * 1024;
/// Longest CSV header that a step may declare, in bytes.
pub const MAX_HEADER_BYTES: usize = 1024 * 1024;
/// Random bytes in one call.
pub const MAX_RANDOM_BYTES: u64 = 64 * 1024;
/// Threads that one instance's file operations may use at one time.
pub const MAX_BLOCKING_THREADS: usize = 4;
/// How long closing an instance waits for work that it has under way on this machine.
pub const CLOSE_LIMIT: Duration = Duration::from_secs(10);

/// Longest log line, in bytes; the rest is cut.
pub const MAX_LOG_LINE_BYTES: usize = 8 * 1024;
/// How many of the last log lines an error carries.
pub const LOG_TAIL_LINES: usize = 20;
/// Log lines a second that an instance may write, and as many at once.
pub const LOG_LINES_PER_SECOND: u64 = 200;
/// Log bytes a second that an instance may write, and as many at once.
pub const LOG_BYTES_PER_SECOND: u64 = 256 * 1024;

/// Largest single write to a request body, in bytes, as wasi:http announces it to the plugin.
pub const HTTP_WRITE_BYTES: usize = 1024 * 1024;
/// Writes to a request body that wait for the connection at one time.
pub const HTTP_BUFFERED_WRITES: usize = 8;
/// Requests of one instance under way at one time.
pub const MAX_HTTP_REQUESTS: usize = 64;
/// Unsent requests of one instance at one time. Their bodies are buffered in the host's memory.
pub const MAX_UNSENT_REQUESTS: usize = 16;
/// Longest name of a host, in bytes, as DNS has it.
pub const MAX_HOST_BYTES: usize = 253;
/// Addresses of one name that are tried for a connection.
pub const MAX_HTTP_ADDRESSES: usize = 64;
/// How long connecting may take, all addresses of a name and TLS included, where the plugin does
/// not say.
pub const HTTP_CONNECT_LIMIT: Duration = Duration::from_secs(10);
/// How long the body of a request with `Expect: 100-continue` waits for the target to ask for it.
pub const HTTP_CONTINUE_LIMIT: Duration = Duration::from_millis(500);
/// The same after a wait in vain, until a target sends `100 Continue` again.
pub const HTTP_CONTINUE_SHORT_LIMIT: Duration = Duration::from_millis(20);
/// How long a target may take from the end of a request to the head of its response, where the
/// plugin does not say.
pub const HTTP_FIRST_BYTE_LIMIT: Duration = Duration::from_secs(600);
/// How long a target may pause within a response, where the plugin does not say.
pub const HTTP_BETWEEN_BYTES_LIMIT: Duration = Duration::from_secs(60);
/// How long a connection may idle before it is no longer reused. Shorter than the usual keep-alive
/// of servers, so that a request seldom meets a connection that is just being closed.
pub const HTTP_IDLE_LIMIT: Duration = Duration::from_secs(4);
/// How long a request waits for an idle connection to say that it is ready, before another one is
/// made.
pub const HTTP_REUSE_LIMIT: Duration = Duration::from_millis(50);

/// Under a limit on address space: how far a plugin's memory can grow before it is moved.
pub(crate) const SPARE_ADDRESS_BYTES: u64 = 16 * 1024 * 1024;
/// Under a limit on address space: the unusable addresses around a plugin's memory.
pub(crate) const GUARD_BYTES: u64 = 64 * 1024;

/// The bytes of address space that this process may use, as `ulimit -v` sets them.
pub(crate) fn address_space_limit() -> Option<u64> {
    rustix::process::getrlimit(rustix::process::Resource::As).current
}

/// The limits that an operator can set for each sink and step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Memory of one instance, in bytes, all its memories together. YAML: `limits.memory`. Default
    /// 256 MiB.
    pub memory_bytes: usize,
    /// Longest call. YAML: `limits.call`. Default 60 s. Also what the plugin is told in
    /// `setup.call-limit-ms`.
    pub call: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            memory_bytes: 256 * 1024 * 1024,
            call: Duration::from_secs(60),
        }
    }
}

/// TCP sockets of one instance at one time.
pub const MAX_SOCKETS: usize = 256;
/// Names whose addresses the host remembers for one instance.
pub const MAX_RESOLVED_NAMES: usize = 1024;
/// How long a look-up of a name may take.
pub const LOOKUP_LIMIT: Duration = Duration::from_secs(10);
/// How long the answer to a plugin's look-up serves the connects that follow it. Later the host
/// resolves the name again.
pub const LOOKUP_LIFETIME: Duration = Duration::from_secs(10);
/// How long a server may leave encrypted bytes unread before the host ends the connection.
pub const TLS_WRITE_LIMIT: Duration = Duration::from_secs(600);
