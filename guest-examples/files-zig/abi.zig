//! The types of wit/sink/since-v0.3.0 as they lie in memory, and the host's way to allocate them.

const std = @import("std");

pub fn List(comptime Item: type) type {
    return extern struct {
        ptr: [*]const Item,
        len: usize,

        pub fn of(items: []const Item) @This() {
            return .{ .ptr = items.ptr, .len = items.len };
        }

        pub fn slice(list: @This()) []const Item {
            return list.ptr[0..list.len];
        }
    };
}

pub const String = List(u8);

pub fn Option(comptime Value: type) type {
    return extern struct { is_some: bool = false, value: Value = undefined };
}

pub fn Result(comptime Value: type) type {
    return extern struct { is_error: bool, payload: extern union { ok: Value, err: Error } };
}

pub const Error = extern struct {
    kind: enum(u8) { unavailable, refused, bad_data, conflict, broken },
    message: String,
    code: String = .of(""),
    retry_after_ms: u32 = 0,
    cause: Option(u8) = .{},
};

pub const Need = extern struct { name: String, why: String };

pub const Description = extern struct {
    name: String,
    version: String,
    summary: String,
    documentation: String,
    config_schema: String,
    guarantee: enum(u8) { exactly_once, idempotent, at_least_once },
    handle_formats: List(String),
    needs: List(Need),
};

pub const Profile = extern struct {
    target: String,
    ends: bool = true,
    keys: bool = false,
    timestamps: bool = false,
    headers: bool = false,
    max_batch_bytes: u32 = 0,
    max_batch_records: u32 = 0,
    prepared_lifetime_s: Option(u32) = .{},
    settle_ms: u32 = 0,
    also_known_as: List(String) = .of(&.{}),
    labels_kept_s: Option(u32) = .{},
    gaps: bool = true,
    joint_commit: bool = false,
    max_transaction_records: u32 = 0,
    max_transaction_bytes: u32 = 0,
    max_part_bytes: u32 = 0,
};

/// The first members of `record-batch`.
pub const Batch = extern struct {
    split: String,
    first: u64,
    count: u32,
    framing: enum(u8) { bare, line_feed },
    bytes: String,
    ends: List(u32),
};

pub const Rejection = extern struct { index: u32, reason: String };
pub const Prepared = extern struct { handle: String = .of(""), records: Option(u32) = .{} };
pub const Verdict = enum(u8) { committed, already_committed, lost, unknown };

/// Holds the arguments of the current call.
pub var arena = std.heap.ArenaAllocator.init(std.heap.wasm_allocator);

export fn cabi_realloc(_: usize, _: usize, alignment: usize, size: usize) [*]u8 {
    return arena.allocator().rawAlloc(@max(size, 1), .fromByteUnits(alignment), 0) orelse @trap();
}

/// The host's adapter for WASI preview 1 keeps what it takes from here.
export fn cabi_realloc_adapter(_: usize, _: usize, alignment: usize, size: usize) [*]u8 {
    return std.heap.wasm_allocator.rawAlloc(size, .fromByteUnits(alignment), 0) orelse @trap();
}
