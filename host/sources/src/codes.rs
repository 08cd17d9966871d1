//! The error codes of sources.

weir_protocol::codes! {
    BAD_PATTERN = "source-bad-pattern", User, Never,
        "The pattern of a file source is invalid.",
        "Correct `path`: `*` and `?` match characters of a name, `**` matches folders, and `[…]` matches one of several characters.";
    NO_FILES = "source-no-files", User, Never,
        "No file matches the pattern, and the source does not wait for new files because `follow` is off.",
        "Check `path`, which is relative to the configuration file, or set `follow: true` to wait for files.";
    UNREADABLE = "source-unreadable", User, Never,
        "Weir cannot read a file or a folder.",
        "Fix the permissions, the mount or the link, or narrow the pattern. Then restart Weir.";
    NOT_A_FILE = "source-not-a-file", User, Never,
        "The pattern matches something that is not a regular file.",
        "Narrow `path` so that it matches files only.";
    RECORD_TOO_LONG = "source-record-too-long", User, Never,
        "A record is longer than the size limit.",
        "Raise `max_record_bytes`, up to `32MiB`, or correct the file.";
    BAD_UTF8 = "source-bad-utf8", User, Never,
        "A JSON line or a CSV row is not valid UTF-8.",
        "Set the source's `encoding` to the file's encoding. The usual ones are `windows-1252` (Western European), `windows-1250` (Central European), `windows-1251` (Cyrillic), `gb18030` (simplified Chinese), `big5` (traditional Chinese), `shift_jis` (Japanese) and `euc-kr` (Korean). If only this record is damaged, correct it.";
    BAD_ENCODING = "source-bad-encoding", User, Never,
        "A file or a record is not in the encoding that `encoding` names.",
        "Set `encoding` to the file's actual encoding, and read files in other encodings with a separate pipeline. If only this record is damaged, correct it.";
    WRONG_KIND = "source-wrong-kind", User, Never,
        "A file's contents do not match `format`, or are of a kind that Weir does not read.",
        "Convert the file, or skip it with `exclude`. In a ZIP archive, select the members to read with `members`.";
    BAD_JSON = "source-bad-json", User, Never,
        "With `validate: true`, a line is not exactly one JSON value. Or the file contains a JSON list with invalid syntax.",
        "Correct the JSON, or remove `validate: true`. For Kafka records with a schema registry's prefix, set `format: registry`, or `schema_prefix: strip` if they are JSON.";
    CSV_FIELDS = "source-csv-fields", User, Never,
        "A CSV row has too few or too many fields.",
        "Correct the row or the header, or set `separator` to the character between the fields. If the line is a footer, such as a total, skip it with `footer`.";
    CSV_QUOTE = "source-csv-quote", User, Never,
        "A quoted CSV field is never closed, or continues after its closing quote.",
        "Close the quote. Inside a quoted field, write each quote twice. If quotes are ordinary text in the file, write `quote: none`.";
    CSV_ESCAPE = "source-csv-escape", User, Never,
        "In a file that is read with `quote: none`, a row has a backslash that does not start a valid escape sequence.",
        "Write each backslash of a value twice. If backslashes are ordinary text in the file, write `escape: none`.";
    CSV_HEADER = "source-csv-header", User, Never,
        "A CSV header is unusable, or differs from the first file's header.",
        "If a sink needs the same header in every file, read files with other columns in a separate pipeline. If a header repeats a name or lacks one, list the column names under `columns`. In a ZIP archive, select the members to read with `members`.";
    TRUNCATED = "source-truncated", User, Never,
        "A file was truncated or overwritten before Weir had delivered all of it.",
        "Put a copy of the old contents in the same folder, under a rotated name such as `app.log.1`. Or, to accept the loss of the unread data, answer the question with `weir resolve`. To prevent this error, rotate files by renaming them.";
    CHANGED = "source-changed", User, Never,
        "A part of a file has changed since Weir read it.",
        "Restore the file's earlier contents. Or, to accept the loss of the unread data, answer the question with `weir resolve`.";
    LOST_FILE = "source-lost-file", User, Never,
        "A file disappeared before Weir had delivered all of its records.",
        "Move the file back into its folder, under any name. Or, to accept the loss of the unread data, answer the question with `weir resolve`.";
    COMPRESSED_BROKEN = "source-compressed-broken", User, Never,
        "A compressed file is incomplete or damaged.",
        "Replace the file with a complete copy.";
    REPLACED = "source-replaced", User, Never,
        "A file or an object was replaced with different contents after Weir had delivered records from it.",
        "Restore the earlier contents, or answer the question with `weir resolve`. To load the new contents instead of the earlier records, empty the target and run `weir reset`. If the name is reused regularly, set `replaced: read`: that is right if the records are new each time, or if the sinks upsert them by a key.";
    OBJECT_GONE = "source-object-gone", User, Never,
        "An object or a Parquet file disappeared before Weir had delivered all of its records.",
        "Restore the object or file under its old name. Or, to accept the loss of its unread records, answer the question with `weir resolve`. List files that disappear regularly under `may_vanish`.";
    SKIPPED_FILE = "source-skipped-file", User, Never,
        "The pattern matches a file, and it is unclear whether Weir should read it.",
        "Follow the advice in the error message. To skip such files, list them under `exclude`.";
    ARCHIVED = "source-archived", User, Never,
        "Weir cannot read an object because it is in an archive storage class, such as S3 Glacier.",
        "Restore the object from the archive, or skip it with `exclude`.";
    STORE_UNAVAILABLE = "source-store-unavailable", Target, Later,
        "The object store does not respond, or an object changed while Weir was reading it.";
    STORE_REFUSED = "source-store-refused", User, Never,
        "The object store rejects a request to list a bucket or to read an object.";
    TABLE_FOLDER = "source-table-folder", User, Never,
        "The files belong to an Iceberg, Delta or Hudi table, or to the output of a Spark streaming job. Reading them directly would also deliver rows that are deleted, outdated or not committed.",
        "Export the table with a query engine that supports its format, and read that export. If the pattern matches the table by accident, skip the table with `exclude`.";
    BAD_PARQUET = "source-bad-parquet", User, Never,
        "A Parquet file is damaged, exceeds a limit, or uses a feature that Weir does not read.",
        "Write the file again, or skip it with `exclude`.";
    PARQUET_VALUE = "source-parquet-value", User, Never,
        "A value in a Parquet file does not fit its column's type.",
        "Write the file again with the right value, or add a `dead_letter` sink for such rows.";
    OWN_OUTPUT = "source-own-output", User, Never,
        "The source would read files that its own pipeline writes.",
        "Narrow the source's pattern, add the output files to the source's `exclude`, or let the sink write to another place.";
    BAD_POSITION = "source-bad-position", User, Never,
        "The ledger contains a read position that was stored by a different source or by a newer version of Weir.",
        "If you changed the source, give the pipeline a new name. If you downgraded Weir, go back to the newer version.";
}
