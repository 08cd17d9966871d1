;; The smallest sink as a WASI preview 1 module. It describes itself, and its `open` fails as an
;; `assert` in C does. Tests put more imports or exports in place of the comments in capitals.
(module
  (import "wasi_snapshot_preview1" "fd_write" (func $fd_write (param i32 i32 i32 i32) (result i32)))
  ;; IMPORTS
  (memory (export "memory") 8)
  (global $free (mut i32) (i32.const 1024))
  (func (export "cabi_realloc") (param i32 i32 i32) (param $size i32) (result i32)
    (global.get $free)
    (global.set $free (i32.and (i32.add (global.get $free) (i32.add (local.get $size) (i32.const 15))) (i32.const -16))))

  (data (i32.const 16) "tiny{}")
  ;; The description: four times "tiny", the schema, the guarantee, one handle format, no needs.
  (data (i32.const 64)
    "\10\00\00\00\04\00\00\00" "\10\00\00\00\04\00\00\00" "\10\00\00\00\04\00\00\00" "\10\00\00\00\04\00\00\00"
    "\14\00\00\00\02\00\00\00" "\00\00\00\00" "\40\00\00\00\01\00\00\00" "\40\00\00\00\00\00\00\00")
  ;; The address and length of the line that follows.
  (data (i32.const 128) "\90\00\00\00\2d\00\00\00")
  (data (i32.const 144) "Assertion failed: is_open (sink.c: open: 42)\n")

  (func (export "weir:sink/sink@0.3.0#describe") (result i32) (i32.const 64))
  (func (export "weir:sink/sink@0.3.0#open") (param i32) (result i32)
    (drop (call $fd_write (i32.const 2) (i32.const 128) (i32.const 1) (i32.const 136)))
    unreachable)
  (func (export "weir:sink/sink@0.3.0#begin") (param i32 i32 i64 i32) (result i32) unreachable)
  (func (export "weir:sink/sink@0.3.0#invoke") (param i32) (result i32) unreachable)
  (func (export "weir:sink/sink@0.3.0#precommit") (param i32 i32) (result i32) unreachable)
  (func (export "weir:sink/sink@0.3.0#commit") (param i32 i32 i64 i32 i32) (result i32) unreachable)
  (func (export "weir:sink/sink@0.3.0#abort") (param i32 i32 i64) (result i32) unreachable)
  ;; EXPORTS
)
