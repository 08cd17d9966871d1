@file:OptIn(ExperimentalWasmInterop::class)

package weir

private const val TYPES = "wasi:http/types@0.2.12"
private const val STREAMS = "wasi:io/streams@0.2.12"
private const val POLL = "wasi:io/poll@0.2.12"

/** An HTTP client that calls `wasi:http`. Weir opens the connection, handles TLS, and checks `grant.http`. */
object Http {
    /** The cases of `method`, in their order. The next case is `other`. */
    private val METHODS = listOf("GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH")

    /** The first cases of `error-code`, in their order. */
    private const val ERRORS = "DNS-timeout DNS-error destination-not-found destination-unavailable " +
        "destination-IP-prohibited destination-IP-unroutable connection-refused connection-terminated " +
        "connection-timeout connection-read-timeout connection-write-timeout connection-limit-reached " +
        "TLS-protocol-error TLS-certificate-error TLS-alert-received HTTP-request-denied"

    /** The most bytes that `blocking-write-and-flush` accepts. */
    private const val WRITE_BYTES = 4096

    /** The size of the largest result, which is that of `future-incoming-response.get`. */
    private const val RESULT_BYTES = 56
    private const val MAX_BODY_BYTES = 1 shl 20

    /** A server's response. Its body is text of at most 1 MiB. */
    data class Response(val status: Int, val body: String)

    /** Sends a request, and waits for the response. Without one, it throws a [SinkException] that makes Weir retry. */
    fun send(method: String, url: String, headers: Map<String, String>, body: ByteArray): Response = Memory.scoped {
        val result = Memory.allocate(RESULT_BYTES)
        val request = newRequest(method, url, headers + ("content-length" to body.size.toString()), result)
        requestBody(request, result)
        val outgoingBody = Memory.getInt(result + 4)
        handle(request, 0, 0, result)
        if (Memory.getByte(result) != 0) {
            dropOutgoingBody(outgoingBody)
            throw failure(result + 8)
        }
        val future = Memory.getInt(result + 8)
        // If the body cannot be sent, the response usually gives the reason.
        val isSent = writeBody(outgoingBody, body, result)
        val response = readResponse(awaitResponse(future, result), result)
        if (!isSent && response.status in 200..299) {
            throw unavailable("the server responded before it had received the whole request")
        }
        response
    }

    private fun newRequest(method: String, url: String, headers: Map<String, String>, result: Int): Int {
        val fields = newFields()
        for ((name, value) in headers) {
            val nameText = Memory.text(name)
            val valueText = Memory.text(value)
            appendField(fields, nameText.address, nameText.size, valueText.address, valueText.size, result)
            if (Memory.getByte(result) != 0) {
                throw SinkException(ErrorKind.REFUSED, "the header $name is invalid or not allowed")
            }
        }
        val request = newOutgoingRequest(fields)
        val afterScheme = url.substringAfter("://").substringBefore('#')
        val server = afterScheme.takeWhile { it != '/' && it != '?' }
        val authority = Memory.text(server)
        val path = Memory.text("/" + afterScheme.removePrefix(server).removePrefix("/"))
        val methodName = Memory.text(method)
        val methodCase = if (method in METHODS) METHODS.indexOf(method) else METHODS.size
        val failures = setMethod(request, methodCase, methodName.address, methodName.size) +
            setScheme(request, 1, if (url.startsWith("http://")) 0 else 1, 0, 0) +
            setAuthority(request, 1, authority.address, authority.size) +
            setPathWithQuery(request, 1, path.address, path.size)
        if (failures != 0) throw SinkException(ErrorKind.REFUSED, "the request's method or URL is invalid")
        return request
    }

    /** Writes and ends the request's body. Returns false if that fails. */
    private fun writeBody(outgoingBody: Int, body: ByteArray, result: Int): Boolean {
        bodyOutput(outgoingBody, result)
        val stream = Memory.getInt(result + 4)
        for (offset in body.indices step WRITE_BYTES) {
            val size = minOf(body.size - offset, WRITE_BYTES)
            Memory.scoped { writeAndFlush(stream, Memory.copy(body, offset, size), size, result) }
            if (Memory.getByte(result) != 0) {
                dropStreamError(result + 4)
                dropOutputStream(stream)
                dropOutgoingBody(outgoingBody)
                return false
            }
        }
        dropOutputStream(stream)
        finishBody(outgoingBody, 0, 0, result)
        return Memory.getByte(result) == 0
    }

    private fun awaitResponse(future: Int, result: Int): Int {
        val pollable = subscribe(future)
        block(pollable)
        dropPollable(pollable)
        getResponse(future, result)
        dropFuture(future)
        if (Memory.getByte(result + 16) != 0) throw failure(result + 24)
        return Memory.getInt(result + 24)
    }

    private fun readResponse(response: Int, result: Int): Response {
        val status = responseStatus(response)
        consume(response, result)
        val incomingBody = Memory.getInt(result + 4)
        bodyInput(incomingBody, result)
        val stream = Memory.getInt(result + 4)
        try {
            return Response(status, readText(stream, result))
        } finally {
            dropInputStream(stream)
            dropIncomingBody(incomingBody)
            dropResponse(response)
        }
    }

    private fun readText(stream: Int, result: Int): String {
        var text = ByteArray(0)
        while (text.size <= MAX_BODY_BYTES) {
            blockingRead(stream, 64L shl 10, result)
            if (Memory.getByte(result) != 0) {
                if (dropStreamError(result + 4)) throw unavailable("the response was interrupted")
                return text.decodeToString()
            }
            text += Memory.bytes(Memory.getInt(result + 4), Memory.getInt(result + 8))
        }
        throw unavailable("the response is larger than 1 MiB")
    }

    /** Frees a `stream-error`. Returns false if it only says that the stream is closed. */
    private fun dropStreamError(error: Int): Boolean {
        val hasFailed = Memory.getByte(error) == 0
        if (hasFailed) dropError(Memory.getInt(error + 4))
        return hasFailed
    }

    private fun failure(errorCode: Int): SinkException {
        val number = Memory.getByte(errorCode)
        val name = ERRORS.split(' ').getOrElse(number) { "error-code $number of wasi:http" }
        return unavailable("the request failed: $name")
    }

    private fun unavailable(message: String): SinkException = SinkException(ErrorKind.UNAVAILABLE, message)
}

@WasmImport(TYPES, "[constructor]fields")
private external fun newFields(): Int

@WasmImport(TYPES, "[method]fields.append")
private external fun appendField(fields: Int, name: Int, nameSize: Int, value: Int, valueSize: Int, result: Int)

@WasmImport(TYPES, "[constructor]outgoing-request")
private external fun newOutgoingRequest(fields: Int): Int

@WasmImport(TYPES, "[method]outgoing-request.set-method")
private external fun setMethod(request: Int, method: Int, other: Int, otherSize: Int): Int

@WasmImport(TYPES, "[method]outgoing-request.set-scheme")
private external fun setScheme(request: Int, isPresent: Int, scheme: Int, other: Int, otherSize: Int): Int

@WasmImport(TYPES, "[method]outgoing-request.set-authority")
private external fun setAuthority(request: Int, isPresent: Int, authority: Int, size: Int): Int

@WasmImport(TYPES, "[method]outgoing-request.set-path-with-query")
private external fun setPathWithQuery(request: Int, isPresent: Int, path: Int, size: Int): Int

@WasmImport(TYPES, "[method]outgoing-request.body")
private external fun requestBody(request: Int, result: Int)

@WasmImport("wasi:http/outgoing-handler@0.2.12", "handle")
private external fun handle(request: Int, hasOptions: Int, options: Int, result: Int)

@WasmImport(TYPES, "[method]outgoing-body.write")
private external fun bodyOutput(body: Int, result: Int)

@WasmImport(STREAMS, "[method]output-stream.blocking-write-and-flush")
private external fun writeAndFlush(stream: Int, bytes: Int, size: Int, result: Int)

@WasmImport(TYPES, "[static]outgoing-body.finish")
private external fun finishBody(body: Int, hasTrailers: Int, trailers: Int, result: Int)

@WasmImport(TYPES, "[method]future-incoming-response.subscribe")
private external fun subscribe(future: Int): Int

@WasmImport(POLL, "[method]pollable.block")
private external fun block(pollable: Int)

@WasmImport(TYPES, "[method]future-incoming-response.get")
private external fun getResponse(future: Int, result: Int)

@WasmImport(TYPES, "[method]incoming-response.status")
private external fun responseStatus(response: Int): Int

@WasmImport(TYPES, "[method]incoming-response.consume")
private external fun consume(response: Int, result: Int)

@WasmImport(TYPES, "[method]incoming-body.stream")
private external fun bodyInput(body: Int, result: Int)

@WasmImport(STREAMS, "[method]input-stream.blocking-read")
private external fun blockingRead(stream: Int, maxBytes: Long, result: Int)

@WasmImport(TYPES, "[resource-drop]outgoing-body")
private external fun dropOutgoingBody(body: Int)

@WasmImport(TYPES, "[resource-drop]future-incoming-response")
private external fun dropFuture(future: Int)

@WasmImport(TYPES, "[resource-drop]incoming-response")
private external fun dropResponse(response: Int)

@WasmImport(TYPES, "[resource-drop]incoming-body")
private external fun dropIncomingBody(body: Int)

@WasmImport(STREAMS, "[resource-drop]output-stream")
private external fun dropOutputStream(stream: Int)

@WasmImport(STREAMS, "[resource-drop]input-stream")
private external fun dropInputStream(stream: Int)

@WasmImport(POLL, "[resource-drop]pollable")
private external fun dropPollable(pollable: Int)

@WasmImport("wasi:io/error@0.2.12", "[resource-drop]error")
private external fun dropError(error: Int)
