//! The error codes of sources.

weir_protocol::codes! {
    BAD_PATTERN = "source-bad-pattern", User, Never,
        "The pattern of a file source is invalid.",
        "Correct `path`: `*` and `?` match characters of a name, `**` matches folders, and `[…]` matches one of several characters.";
    NO_FILES = "source-no-files", User, Never,
        "No file matches the pattern, and the source does not follow.",
        "Check `path`, which is relative to the configuration file, or set `follow: true` to wait for files.";
    UNREADABLE = "source-unreadable", User, Never,
        "Weir cannot read a file or a folder.",
        "Fix the permissions, the mount or the link, or narrow the pattern. Then restart Weir.";
    NOT_A_FILE = "source-not-a-file", User, Never,
        "The pattern matches something that is not a regular file.",
        "Narrow `path` so that it matches files only.";
    RECORD_TOO_LONG = "source-record-too-long", User, Never,
        "A record is longer than the limit.",
        "Raise `max_record_bytes`, up to `32MiB`, or correct the file.";
    BAD_UTF8 = "source-bad-utf8", User, Never,
        "A JSON line or a CSV header is not valid UTF-8.",
        "Convert the file, or read it as `format: lines` if its encoding does not matter.";
    WRONG_KIND = "source-wrong-kind", User, Never,
        "A file's contents do not match its name or `format`.",
        "Convert or rename the file, or leave it out with `exclude`.";
    BAD_JSON = "source-bad-json", User, Never,
        "A line is not exactly one JSON value, and `validate` is on, or a JSON list is damaged.",
        "Correct the JSON. For a line, `validate: false` leaves the check to the sink.";
    CSV_FIELDS = "source-csv-fields", User, Never,
        "A CSV row has too few or too many fields.",
        "Correct the row or the header, or set `separator` to the character between the fields.";
    CSV_QUOTE = "source-csv-quote", User, Never,
        "A quoted CSV field is never closed, or continues after its closing quote.",
        "Close the quote. Inside a quoted field, write each quote twice. If quotes are ordinary text in the file, write `quote: none`.";
    CSV_ESCAPE = "source-csv-escape", User, Never,
        "A row of a file with `quote: none` has a backslash that begins no escape.",
        "Write each backslash of a value twice. If backslashes are ordinary text in the file, write `escape: none`.";
    CSV_HEADER = "source-csv-header", User, Never,
        "A CSV header is unusable, or differs from the first file's header.",
        "Give every file the same header with distinct names, or name the columns with `columns`. Read files with other columns in a separate pipeline.";
    TRUNCATED = "source-truncated", User, Never,
        "A file was truncated or overwritten before Weir had delivered all of it.",
        "Put a copy beside the file under a rotated name such as `app.log.1`, or name the split under `abandon` to give up these bytes. Rotate by rename to prevent this.";
    CHANGED = "source-changed", User, Never,
        "A part of a file has changed since Weir read it.",
        "Restore the file's earlier contents, or name the split under `abandon`.";
    LOST_FILE = "source-lost-file", User, Never,
        "A file vanished before Weir had delivered all of it.",
        "Move the file back into its folder, under any name, or name the split under `abandon`.";
    COMPRESSED_BROKEN = "source-compressed-broken", User, Never,
        "A compressed file is incomplete or damaged.",
        "Replace the file with a complete copy.";
    REPLACED = "source-replaced", User, Never,
        "An object or a Parquet file has other contents than Weir has delivered under its name.",
        "Put the earlier contents back. Or write `replaced: read` to deliver all its records, so that the sinks also keep the earlier ones, or `replaced: ignore`.";
    OBJECT_GONE = "source-object-gone", User, Never,
        "An object or a Parquet file vanished before Weir had delivered all of it.",
        "Put it back under its name. To give up its unread records, add that name to `abandon`.";
    ARCHIVED = "source-archived", User, Never,
        "An object lies in an archive, such as S3 Glacier.",
        "Restore the object, or leave it out with `exclude`.";
    STORE_UNAVAILABLE = "source-store-unavailable", Target, Later,
        "The store of a bucket does not answer, or an object changed while Weir read it.";
    STORE_REFUSED = "source-store-refused", User, Never,
        "The store refuses to list a bucket, or to give an object.";
    TABLE_FOLDER = "source-table-folder", User, Never,
        "The files belong to a table of Iceberg, Delta or Hudi, so they also hold deleted and outdated rows.",
        "Export the table with its own engine, and read that export. If the pattern has met the table by accident, leave it out with `exclude`.";
    BAD_PARQUET = "source-bad-parquet", User, Never,
        "A Parquet file is damaged, exceeds a limit, or uses a feature that Weir does not read.",
        "Write the file again, or leave it out with `exclude`.";
    PARQUET_VALUE = "source-parquet-value", User, Never,
        "A value in a Parquet file does not fit its column's type.",
        "Write the file again with the right value, or add a `dead_letter` sink for such rows.";
    OWN_OUTPUT = "source-own-output", User, Never,
        "The source would read files that its own pipeline writes.",
        "Narrow the source's pattern, add to its `exclude`, or write somewhere else.";
    BAD_POSITION = "source-bad-position", User, Never,
        "The ledger holds a position that this source did not write.",
        "If you changed the source, give the pipeline a new name. If you downgraded Weir, go back to the newer version.";
}
