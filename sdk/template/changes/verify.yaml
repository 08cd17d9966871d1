# For `make verify`. Its rows stay in the target, so give it a target of its own.
config: { directory: /out, deleted: __deleted }
grant: { folders: { /out: ./verify-out } }
types: { id: long key }
# A folder takes every row. If your target can refuse one, name such a value: `refused: { COLUMN: VALUE }`.
# If it reports a status for each item, describe a failed one:
# `failures: [{ kind: transient, response: { status: 200, body: RESPONSE } }]`.
# A command that prints the visible rows as JSON, one on each line.
read: [find, verify-out, -name, "[!.]*.jsonl", -exec, cat, "{}", +]
