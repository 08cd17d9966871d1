# For `make verify`. Its records stay in the target, so give it a target of its own.
config: { directory: /out }
grant: { folders: { /out: ./verify-out } }
input: { format: json }
# A command that prints the visible records, one on each line.
read: [find, verify-out, -name, "[!.]*.jsonl", -exec, cat, "{}", +]
