package example

import weir.Description
import weir.ErrorKind
import weir.Folder
import weir.Guarantee
import weir.Rejection
import weir.Sink
import weir.SinkException
import weir.Verdict

fun createSink(): Sink = FileSink()

/** An exactly-once sink. A transaction is a hidden file, and the commit renames it. */
class FileSink : Sink {
    private lateinit var folder: Folder

    override fun describe(): Description = Description(
        name = "files-kotlin",
        version = "0.1.0",
        summary = "Writes each transaction as a file of lines.",
        configSchema = """
            {
              "type": "object",
              "properties": {"directory": {"type": "string", "description": "A granted folder."}},
              "required": ["directory"],
              "additionalProperties": false
            }
        """,
        guarantee = Guarantee.EXACTLY_ONCE,
        handleFormat = "file-name/1",
        needs = mapOf("wasi:filesystem/preopens" to "It writes into `directory`."),
    )

    override fun open(config: String): String {
        val directory = parseOptions(config).getValue("directory")
        folder = Folder.granted(directory)
        return directory
    }

    override fun begin(label: String) {
        if (folder.exists(hidden(label)) || folder.exists(visible(label))) {
            throw SinkException(ErrorKind.CONFLICT, "the transaction $label already has a file")
        }
        folder.create(hidden(label))
    }

    override fun invoke(label: String, values: List<ByteArray?>): List<Rejection> {
        val lines = Lines(values)
        folder.append(hidden(label), lines.text())
        return lines.rejections
    }

    override fun precommit(label: String): ByteArray {
        folder.sync(hidden(label))
        folder.sync()
        return hidden(label).encodeToByteArray()
    }

    override fun commit(label: String, handle: ByteArray): Verdict {
        if (handle.decodeToString() != hidden(label)) {
            throw SinkException(ErrorKind.BROKEN, "the handle does not belong to the transaction $label")
        }
        val renamed = folder.renameIfExists(hidden(label), visible(label))
        folder.sync()
        return when {
            renamed -> Verdict.COMMITTED
            folder.exists(visible(label)) -> Verdict.ALREADY_COMMITTED
            // A reader may have removed the visible file, so a missing file does not prove a loss.
            else -> Verdict.UNKNOWN
        }
    }

    override fun abort(label: String) {
        folder.deleteIfExists(hidden(label))
        if (folder.exists(visible(label))) {
            throw SinkException(ErrorKind.CONFLICT, "the transaction $label is already committed")
        }
    }

    private fun hidden(label: String): String = ".$label"

    private fun visible(label: String): String = "$label.jsonl"
}
