package example

import weir.Description
import weir.ErrorKind
import weir.Guarantee
import weir.Http
import weir.Rejection
import weir.Sink
import weir.SinkException
import weir.Verdict

fun createSink(): Sink = WebhookSink()

/** An at-least-once sink. It posts each batch to a server that has no transactions. */
class WebhookSink : Sink {
    private lateinit var url: String

    override fun describe(): Description = Description(
        name = "webhook-kotlin",
        version = "0.1.0",
        summary = "Posts each batch as lines.",
        configSchema = """
            {
              "type": "object",
              "properties": {
                "url": {"type": "string", "pattern": "^https?://", "description": "Receives the lines."}
              },
              "required": ["url"],
              "additionalProperties": false
            }
        """,
        guarantee = Guarantee.AT_LEAST_ONCE,
        handleFormat = "empty/1",
        needs = mapOf("wasi:http/outgoing-handler" to "It sends requests to `url`."),
    )

    override fun open(config: String): String {
        url = parseOptions(config).getValue("url")
        // The query may contain a token, and Weir stores the target's name.
        return url.substringBefore('?')
    }

    override fun begin(label: String) {}

    override fun invoke(label: String, values: List<ByteArray?>): List<Rejection> {
        val lines = Lines(values)
        val (status, body) = Http.send("POST", url, mapOf("content-type" to "application/x-ndjson"), lines.text())
        val kind = when (status) {
            in 200..299 -> return lines.rejections
            408, 429, in 500..599 -> ErrorKind.UNAVAILABLE
            else -> ErrorKind.REFUSED
        }
        throw SinkException(kind, "the server responded with status $status: $body")
    }

    /** The server has already confirmed each batch, so nothing is left to flush. */
    override fun precommit(label: String): ByteArray = ByteArray(0)

    override fun commit(label: String, handle: ByteArray): Verdict = Verdict.COMMITTED

    /** The sink cannot take a request back. Weir sends the records again, which duplicates them. */
    override fun abort(label: String) {}
}
