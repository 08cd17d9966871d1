//! An exactly-once sink without an SDK. A transaction is a hidden file in the first granted folder,
//! and the commit renames it.

const std = @import("std");
const abi = @import("abi.zig");
const wasi = std.os.wasi;

/// WASI preview 1 numbers the granted folders from here.
const folder: wasi.fd_t = 3;
const Failure = error{ NoFolder, LabelTaken, CannotWrite };

const description: abi.Description = .{
    .name = .of("files-zig"),
    .version = .of("0.1.0"),
    .summary = .of("Writes each transaction as a file of lines."),
    .documentation = .of("Writes each transaction as a file of lines, into the granted folder."),
    .config_schema = .of("{\"type\":\"object\",\"additionalProperties\":false}"),
    .guarantee = .exactly_once,
    .handle_formats = .of(&.{.of("files/1")}),
    .needs = .of(&.{.{ .name = .of("wasi:filesystem/preopens"), .why = .of("It writes into a folder.") }}),
};

// The host passes up to 16 numbers as they are, and more as a pointer. Each answer is a pointer.

export fn @"weir:sink/sink@0.3.0#describe"() *const abi.Description {
    return &description;
}

export fn @"weir:sink/sink@0.3.0#open"(_: *const anyopaque) *const abi.Result(abi.Profile) {
    return answer(abi.Profile, open());
}

export fn @"weir:sink/sink@0.3.0#begin"(label: [*]const u8, size: usize, _: u64, _: u32) *const abi.Result(u8) {
    return answer(u8, begin(label[0..size]));
}

export fn @"weir:sink/sink@0.3.0#invoke"(
    call: *const extern struct { label: abi.String, batch: abi.Batch },
) *const abi.Result(abi.List(abi.Rejection)) {
    return answer(abi.List(abi.Rejection), invoke(call.label.slice(), call.batch));
}

export fn @"weir:sink/sink@0.3.0#precommit"(label: [*]const u8, size: usize) *const abi.Result(abi.Prepared) {
    return answer(abi.Prepared, precommit(label[0..size]));
}

export fn @"weir:sink/sink@0.3.0#commit"(label: [*]const u8, size: usize, _: u64, _: usize, _: usize) *const abi.Result(abi.Verdict) {
    return answer(abi.Verdict, commit(label[0..size]));
}

export fn @"weir:sink/sink@0.3.0#abort"(label: [*]const u8, size: usize, _: u64) *const abi.Result(u8) {
    return answer(u8, abort(label[0..size]));
}

/// Frees the call's arguments. The host reads the answer before the next call.
fn answer(comptime Value: type, outcome: Failure!Value) *const abi.Result(Value) {
    const last = &struct {
        var result: abi.Result(Value) = undefined;
    }.result;
    _ = abi.arena.reset(.retain_capacity);
    last.* = if (outcome) |value| .{ .is_error = false, .payload = .{ .ok = value } } else |failure| .{
        .is_error = true,
        .payload = .{ .err = switch (failure) {
            error.NoFolder => .{ .kind = .refused, .message = .of("it needs a folder under `grant.folders`") },
            error.LabelTaken => .{ .kind = .conflict, .message = .of("the label has a file already") },
            error.CannotWrite => .{ .kind = .unavailable, .message = .of("it cannot write into the folder") },
        } },
    };
    return last;
}

fn open() Failure!abi.Profile {
    var granted: wasi.prestat_t = undefined;
    if (wasi.fd_prestat_get(folder, &granted) != .SUCCESS) return error.NoFolder;
    return .{ .target = .of("the granted folder") };
}

fn begin(label: []const u8) Failure!u8 {
    if (try exists(visible(label)) or try exists(hidden(label))) return error.LabelTaken;
    _ = wasi.fd_close(try openHidden(label, .{ .CREAT = true, .EXCL = true }));
    return 0;
}

fn invoke(label: []const u8, batch: abi.Batch) Failure!abi.List(abi.Rejection) {
    const file = try openHidden(label, .{});
    defer _ = wasi.fd_close(file);
    var start: u32 = 0;
    if (batch.framing == .line_feed) try write(file, batch.bytes.slice()) else for (batch.ends.slice()) |end| {
        try write(file, join(&.{ batch.bytes.slice()[start..end], "\n" }));
        start = end;
    }
    return .of(&.{});
}

fn precommit(label: []const u8) Failure!abi.Prepared {
    const file = try openHidden(label, .{});
    defer _ = wasi.fd_close(file);
    try check(wasi.fd_sync(file));
    try syncFolder();
    return .{};
}

fn commit(label: []const u8) Failure!abi.Verdict {
    const from, const to = .{ hidden(label), visible(label) };
    const renamed = wasi.path_rename(folder, from.ptr, from.len, folder, to.ptr, to.len);
    if (renamed != .NOENT) try check(renamed);
    try syncFolder();
    // A reader may have taken a visible file away, so a missing one need not be lost.
    return if (renamed == .SUCCESS) .committed else if (try exists(to)) .already_committed else .unknown;
}

fn abort(label: []const u8) Failure!u8 {
    const name = hidden(label);
    const removed = wasi.path_unlink_file(folder, name.ptr, name.len);
    if (removed != .NOENT) try check(removed);
    return if (try exists(visible(label))) error.LabelTaken else 0;
}

fn hidden(label: []const u8) []const u8 {
    return join(&.{ ".", label });
}

fn visible(label: []const u8) []const u8 {
    return join(&.{ label, ".jsonl" });
}

fn join(parts: []const []const u8) []const u8 {
    return std.mem.concat(abi.arena.allocator(), u8, parts) catch @trap();
}

fn check(errno: wasi.errno_t) Failure!void {
    if (errno != .SUCCESS) return error.CannotWrite;
}

fn exists(name: []const u8) Failure!bool {
    var facts: wasi.filestat_t = undefined;
    const errno = wasi.path_filestat_get(folder, .{}, name.ptr, name.len, &facts);
    if (errno != .NOENT) try check(errno);
    return errno == .SUCCESS;
}

fn openHidden(label: []const u8, flags: wasi.oflags_t) Failure!wasi.fd_t {
    const name = hidden(label);
    var file: wasi.fd_t = undefined;
    try check(wasi.path_open(folder, .{}, name.ptr, name.len, flags, .{ .FD_WRITE = true }, .{}, .{ .APPEND = true }, &file));
    return file;
}

fn write(file: wasi.fd_t, bytes: []const u8) Failure!void {
    var rest = bytes;
    while (rest.len > 0) {
        var written: usize = undefined;
        try check(wasi.fd_write(file, &[_]wasi.ciovec_t{.{ .base = rest.ptr, .len = rest.len }}, 1, &written));
        rest = rest[written..];
    }
}

// WASI preview 1 cannot sync a folder, but a module may also import WASI 0.2.
const Granted = extern struct { descriptor: u32, path: abi.String };
extern "wasi:filesystem/preopens@0.2.12" fn @"get-directories"(result: *abi.List(Granted)) void;
extern "wasi:filesystem/types@0.2.12" fn @"[method]descriptor.sync"(descriptor: u32, result: *[2]u8) void;
extern "wasi:filesystem/types@0.2.12" fn @"[resource-drop]descriptor"(descriptor: u32) void;

fn syncFolder() Failure!void {
    var folders: abi.List(Granted) = undefined;
    @"get-directories"(&folders);
    defer for (folders.slice()) |each| @"[resource-drop]descriptor"(each.descriptor);
    var result: [2]u8 = undefined;
    @"[method]descriptor.sync"(folders.slice()[0].descriptor, &result);
    if (result[0] != 0) return error.CannotWrite;
}
