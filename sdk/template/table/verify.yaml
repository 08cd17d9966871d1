# For `make verify`. Its rows stay in the target, so give it a table of its own.
config: { directory: /out, create: true, add_columns: true }
grant: { folders: { /out: ./verify-out } }
# If the sink applies upserts, add `mode: upsert` and `deleted: __deleted` to `config`, and write `id: long key`.
types: { id: long, customer: string, price: "decimal(12,2)", created: timestamp }
