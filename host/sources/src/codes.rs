//! The error codes of sources.

weir_protocol::codes! {
    /// The glob pattern of a file source is invalid. A bracket is not closed, or `**` shares a path
    /// segment with other characters.
    ///
    /// To match a special character literally, put it in brackets: `report[[]1].csv` matches
    /// `report[1].csv`.
    BAD_PATTERN = "source-bad-pattern", User, Never,
        "The pattern of a file source is invalid.",
        "Correct `path`: `*` and `?` match characters of a name, `**` matches folders, and `[…]` matches one of several characters.";

    /// No file matches the source's pattern, and the source does not wait for new files with
    /// `follow`. This is an error only if the pipeline has never read a file. A CSV source needs a
    /// matching file with at least one row for its first run, from which it learns the columns,
    /// unless you set `header: false` and `columns`.
    ///
    /// To read a folder in a bucket, end the source's `url` with a slash.
    NO_FILES = "source-no-files", User, Never,
        "No file matches the pattern, and the source does not wait for new files because `follow` is off.",
        "Check `path`, which is relative to the configuration file, or set `follow: true` to wait for files.";

    /// Weir cannot read a file or a folder. The cause is a missing permission, a broken or circular
    /// link, a disk error, or a file that has just been removed. With `follow`, Weir tries again at
    /// each scan. Without it, Weir retries only temporary errors. Weir never skips the file.
    UNREADABLE = "source-unreadable", User, Never,
        "Weir cannot read a file or a folder.",
        "Fix the permissions, the mount or the link, or narrow the pattern. Then restart Weir.";

    /// The source's pattern matches something that is not a regular file. Weir does not read a
    /// folder, socket, pipe or device, because it could not read the same data again after a crash.
    NOT_A_FILE = "source-not-a-file", User, Never,
        "The pattern matches something that is not a regular file.",
        "Narrow `path` so that it matches files only.";

    /// A record is longer than `max_record_bytes`. That limit includes the line feed, and is 1 MiB
    /// by default. In CSV, the cause is often a quote that is never closed.
    ///
    /// To see the record, run `tail -c +$((BYTE + 1)) FILE | head -c 300`, where `BYTE` is the
    /// offset in the message.
    RECORD_TOO_LONG = "source-record-too-long", User, Never,
        "A record is longer than the size limit.",
        "Raise `max_record_bytes`, up to `32MiB`, or correct the file.";

    /// A JSON line or a CSV row is not valid UTF-8, and its file has no byte order mark of UTF-16.
    /// Weir never guesses an [encoding](../reference/file-source.md#encodings).
    ///
    /// Check the first rows in the target, because a wrong encoding can give wrong characters
    /// without an error.
    BAD_UTF8 = "source-bad-utf8", User, Never,
        "A JSON line or a CSV row is not valid UTF-8.",
        "Set the source's `encoding` to the file's encoding. The usual ones are `windows-1252` (Western European), `windows-1250` (Central European), `windows-1251` (Cyrillic), `gb18030` (simplified Chinese), `big5` (traditional Chinese), `shift_jis` (Japanese) and `euc-kr` (Korean). If only this record is damaged, correct it.";

    /// The source has `encoding`, and the input is not in that encoding. If one record has invalid
    /// bytes, it is a bad record, and can become a dead letter. If a whole file is evidently UTF-8
    /// or UTF-16, the pipeline stops, because its text would arrive as garbage.
    ///
    /// If all new files are UTF-8, remove `encoding`. Weir does not read the finished files again.
    BAD_ENCODING = "source-bad-encoding", User, Never,
        "A file or a record is not in the encoding that `encoding` names.",
        "Set `encoding` to the file's actual encoding, and read files in other encodings with a separate pipeline. If only this record is damaged, correct it.";

    /// A file's contents do not match the source's `format`, or are of a kind that Weir does not
    /// read. The file is not text, is a spreadsheet's workbook, uses an unsupported compression, or
    /// holds a JSON value that spans several lines. Or it is a [ZIP
    /// archive](../reference/file-source.md#zip-archives) that is encrypted, exceeds a limit, or
    /// has no member that matches `members`.
    WRONG_KIND = "source-wrong-kind", User, Never,
        "A file's contents do not match `format`, or are of a kind that Weir does not read.",
        "Convert the file, or skip it with `exclude`. In a ZIP archive, select the members to read with `members`.";

    /// A line or a Kafka record is not exactly one JSON value, and the source has `validate: true`.
    /// Even without that option, a Kafka record has this error if it begins with the prefix of a
    /// schema registry, as Avro and Protobuf records do.
    ///
    /// This error also occurs if a file that holds one [JSON
    /// list](../reference/file-source.md#layouts) is damaged or truncated. In that case the record
    /// never becomes a dead letter, because Weir cannot tell where the next item of the list
    /// begins. With `items`, the error also occurs for a document that has no such list, such as a
    /// digest of CloudTrail. Skip those files with `exclude`.
    BAD_JSON = "source-bad-json", User, Never,
        "With `validate: true`, a line is not exactly one JSON value. Or the file contains a JSON list with invalid syntax.",
        "Correct the JSON, or remove `validate: true`. For Kafka records with a schema registry's prefix, set `format: registry`, or `schema_prefix: strip` if they are JSON.";

    /// A CSV row has too few or too many fields. The row is truncated, a value contains the
    /// separator without quotes, or the row belongs to another table. If all rows fail, the file
    /// uses a different separator, or has a title above its header.
    ///
    /// A field that contains the separator, a quote or a line feed must be in quotes.
    CSV_FIELDS = "source-csv-fields", User, Never,
        "A CSV row has too few or too many fields.",
        "Correct the row or the header, or set `separator` to the character between the fields. If the line is a footer, such as a total, skip it with `footer`.";

    /// A quoted CSV field is never closed, or more text follows its closing quote. A field counts
    /// as never closed if the file ends before the closing quote or, with `multiline: false`, if
    /// the line does. With `follow`, Weir waits for the closing quote until the row exceeds
    /// `max_record_bytes`.
    ///
    /// If fields may contain line feeds, remove `multiline: false`.
    CSV_QUOTE = "source-csv-quote", User, Never,
        "A quoted CSV field is never closed, or continues after its closing quote.",
        "Close the quote. Inside a quoted field, write each quote twice. If quotes are ordinary text in the file, write `quote: none`.";

    /// In a file that is read with `quote: none`, a row has a backslash that does not begin a valid
    /// escape sequence. Weir does not guess whether the file uses escapes, because a wrong guess
    /// would turn the `\t` in `C:\temp` into a tab. A backslash at the end of a line continues the
    /// row on the next line. Such a backslash is therefore an error at the end of the file, and
    /// also with `multiline: false`.
    CSV_ESCAPE = "source-csv-escape", User, Never,
        "In a file that is read with `quote: none`, a row has a backslash that does not start a valid escape sequence.",
        "Write each backslash of a value twice. If backslashes are ordinary text in the file, write `escape: none`.";

    /// A CSV header is invalid, looks like a record or a title, or differs from that of the first
    /// file in a pipeline that [cannot accept different
    /// headers](../reference/types.md#csv-files-with-different-headers). The first file is the one
    /// whose name sorts first. Other causes are a duplicate column name, a `columns` list of the
    /// wrong length, or a `sep=;` line that contradicts `separator`.
    CSV_HEADER = "source-csv-header", User, Never,
        "A CSV header is unusable, or differs from the first file's header.",
        "If a sink needs the same header in every file, read files with other columns in a separate pipeline. If a header repeats a name or lacks one, list the column names under `columns`. In a ZIP archive, select the members to read with `members`.";

    /// A file was truncated or overwritten before Weir had delivered all of it. Weir looked for a
    /// rotated copy of the file, but found none.
    TRUNCATED = "source-truncated", User, Never,
        "A file was truncated or overwritten before Weir had delivered all of it.",
        "Put a copy of the old contents in the same folder, under a rotated name such as `app.log.1`. Or, to accept the loss of the unread data, answer the question with `weir resolve`. To prevent this error, rotate files by renaming them.";

    /// Content that Weir had already read from a file has changed, so Weir cannot safely continue
    /// from its stored position.
    CHANGED = "source-changed", User, Never,
        "A part of a file has changed since Weir read it.",
        "Restore the file's earlier contents. Or, to accept the loss of the unread data, answer the question with `weir resolve`.";

    /// A file disappeared before Weir had delivered all of it. The file was deleted, or moved to a
    /// folder in which Weir does not look for it.
    LOST_FILE = "source-lost-file", User, Never,
        "A file disappeared before Weir had delivered all of its records.",
        "Move the file back into its folder, under any name. Or, to accept the loss of the unread data, answer the question with `weir resolve`.";

    /// A compressed file is incomplete or damaged. It is empty, is still being written, was
    /// truncated, or holds invalid gzip, zstd or ZIP data.
    ///
    /// You can test a file with `gzip -t`, `zstd -t` or `unzip -t`. To prevent this error, write
    /// each compressed file under a temporary name, and rename it when it is complete.
    COMPRESSED_BROKEN = "source-compressed-broken", User, Never,
        "A compressed file is incomplete or damaged.",
        "Replace the file with a complete copy.";

    /// A file or an object came again under its name with different contents, after Weir had
    /// delivered records from it. Weir cannot tell which records in the new version are new.
    REPLACED = "source-replaced", User, Never,
        "A file or an object was replaced with different contents after Weir had delivered records from it.",
        "Restore the earlier contents, or answer the question with `weir resolve`. To load the new contents instead of the earlier records, empty the target and run `weir reset`. If the name is reused regularly, set `replaced: read`: that is right if the records are new each time, or if the sinks upsert them by a key.";

    /// An object in a bucket, or a Parquet file, disappeared before Weir had delivered all of it. A
    /// lifecycle rule of the bucket may have removed it.
    OBJECT_GONE = "source-object-gone", User, Never,
        "An object or a Parquet file disappeared before Weir had delivered all of its records.",
        "Restore the object or file under its old name. Or, to accept the loss of its unread records, answer the question with `weir resolve`. List files that disappear regularly under `may_vanish`.";

    /// The source's pattern matches a file that may hold delivered records or new ones, such as a
    /// copy, or an archive that is older than a followed log.
    SKIPPED_FILE = "source-skipped-file", User, Never,
        "The pattern matches a file, and it is unclear whether Weir should read it.",
        "Follow the advice in the error message. To skip such files, list them under `exclude`.";

    /// An object is in an archive storage class, such as S3 Glacier, so Weir cannot read it.
    ARCHIVED = "source-archived", User, Never,
        "Weir cannot read an object because it is in an archive storage class, such as S3 Glacier.",
        "Restore the object from the archive, or skip it with `exclude`.";

    /// The object store does not respond, or an object changed while Weir was reading it.
    ///
    /// **What to do:** Weir retries, and loses no records. If the error persists, check the object
    /// store and the source's `endpoint`.
    STORE_UNAVAILABLE = "source-store-unavailable", Target, Later,
        "The object store does not respond, or an object changed while Weir was reading it.";

    /// The object store refuses to list a bucket, or to return an object.
    ///
    /// **What to do:** Correct the source's options or the permissions as the message says, or skip
    /// the object with `exclude`.
    STORE_REFUSED = "source-store-refused", User, Never,
        "The object store rejects a request to list a bucket or to read an object.";

    /// The source's pattern matches files of an Iceberg, Delta Lake or Hudi table, or the output of
    /// a Spark streaming job, which has a folder `_spark_metadata`. Weir does not read such files
    /// directly, because they also contain rows that are deleted, outdated or not committed.
    TABLE_FOLDER = "source-table-folder", User, Never,
        "The files belong to an Iceberg, Delta or Hudi table, or to the output of a Spark streaming job. Reading them directly would also deliver rows that are deleted, outdated or not committed.",
        "Export the table with a query engine that supports its format, and read that export. If the pattern matches the table by accident, skip the table with `exclude`.";

    /// A Parquet file is damaged, exceeds one of [Weir's limits for
    /// Parquet](../reference/bucket-source.md#parquet), or uses a feature that Weir does not
    /// support.
    BAD_PARQUET = "source-bad-parquet", User, Never,
        "A Parquet file is damaged, exceeds a limit, or uses a feature that Weir does not read.",
        "Write the file again, or skip it with `exclude`.";

    /// A value in a Parquet file is not valid for its column's type. An example is text that is not
    /// UTF-8.
    PARQUET_VALUE = "source-parquet-value", User, Never,
        "A value in a Parquet file does not fit its column's type.",
        "Write the file again with the right value, or add a `dead_letter` sink for such rows.";

    /// The source's pattern matches files that the same pipeline writes, so the pipeline would read
    /// its own output.
    OWN_OUTPUT = "source-own-output", User, Never,
        "The source would read files that its own pipeline writes.",
        "Narrow the source's pattern, add the output files to the source's `exclude`, or let the sink write to another place.";

    /// The ledger holds a position that this source cannot use. The position was written by another
    /// kind of source, by a `generate` source with another number of splits, or by a newer version
    /// of Weir.
    BAD_POSITION = "source-bad-position", User, Never,
        "The ledger contains a read position that was stored by a different source or by a newer version of Weir.",
        "If you changed the source, give the pipeline a new name. If you downgraded Weir, go back to the newer version.";
}
