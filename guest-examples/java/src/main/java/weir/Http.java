package weir;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.URI;
import java.net.URISyntaxException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.teavm.interop.Import;

/** An HTTP client that calls {@code wasi:http}. Weir opens the connection, handles TLS, and checks {@code grant.http}. */
public final class Http {
    private static final String TYPES = "wasi:http/types@0.2.12";
    private static final String STREAMS = "wasi:io/streams@0.2.12";
    private static final String POLL = "wasi:io/poll@0.2.12";
    /** The cases of {@code method}, in their order. The next case is {@code other}. */
    private static final List<String> METHODS =
            List.of("GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH");
    /** The first cases of {@code error-code}, in their order. */
    private static final String ERRORS = "DNS-timeout DNS-error destination-not-found destination-unavailable"
            + " destination-IP-prohibited destination-IP-unroutable connection-refused connection-terminated"
            + " connection-timeout connection-read-timeout connection-write-timeout connection-limit-reached"
            + " TLS-protocol-error TLS-certificate-error TLS-alert-received HTTP-request-denied";
    /** The size of the largest result, which is that of {@code future-incoming-response.get}. */
    private static final int RESULT_BYTES = 56;

    private static final int MAX_BODY_BYTES = 1 << 20;
    private static final int MAX_REDIRECTS = 5;

    private Http() {}

    /** A server's response. The names of its headers are in lower case, and its body is text of at most 1 MiB. */
    public record Response(int status, Map<String, String> headers, String body) {
        /** Whether the server asks for the same request at another URL. */
        public boolean isRedirect() {
            return (status == 307 || status == 308) && headers.containsKey("location");
        }

        /** Returns the URL of a redirect, without the credentials in it. {@code from} is the request's URL. */
        public URI location(URI from) throws IOException {
            URI to;
            try {
                to = from.resolve(new URI(headers.get("location").replaceFirst("//[^/?#]*@", "//")));
            } catch (URISyntaxException invalid) {
                // The exception's message repeats the URL, which may contain a password.
                throw new IOException("the server redirected the request to an invalid URL");
            }
            if (!to.getScheme().equals("https") && !to.getScheme().equals(from.getScheme())) {
                throw SinkException.refused("the server redirected the request to " + to.getScheme()
                        + ", which is not encrypted; configure the server to redirect to https");
            }
            return to;
        }
    }

    /** Sends a request, and waits for the response. It does not follow a redirect. */
    public static Response send(String method, URI url, Map<String, String> headers, byte[] body) throws IOException {
        Map<String, String> withLength = new HashMap<>(headers);
        withLength.put("content-length", Integer.toString(body.length));
        Upload upload = upload(method, url, withLength);
        // If the body cannot be sent, the response usually gives the reason.
        boolean isSent = upload.write(body);
        Response response = upload.finish();
        if (!isSent && response.status() / 100 == 2) {
            throw new IOException("the server responded before it had received the whole request");
        }
        return response;
    }

    /**
     * Like {@link #send}, but follows redirects. Each server gets all headers, including credentials, and must be in
     * {@code grant.http}.
     */
    public static Response sendAndFollow(String method, URI url, Map<String, String> headers, byte[] body)
            throws IOException {
        URI next = url;
        for (int redirects = 0; redirects <= MAX_REDIRECTS; redirects++) {
            Response response = send(method, next, headers, body);
            if (!response.isRedirect()) {
                return response;
            }
            next = response.location(next);
        }
        throw new IOException("the request was redirected more than " + MAX_REDIRECTS + " times");
    }

    /** Starts a request whose body is streamed. The request stays open between the calls of the sink. */
    public static Upload upload(String method, URI url, Map<String, String> headers) throws IOException {
        int result = Memory.allocate(RESULT_BYTES);
        try {
            int request = newRequest(method, url, headers, result);
            requestBody(request, result);
            int body = Memory.getInt(result + 4);
            handle(request, 0, 0, result);
            if (Memory.getByte(result) != 0) {
                dropOutgoingBody(body);
                throw failure(result + 8);
            }
            int future = Memory.getInt(result + 8);
            bodyOutput(body, result);
            return new Upload(future, body, Memory.getInt(result + 4));
        } finally {
            Memory.freeFrom(result);
        }
    }

    /** A request whose body is still being sent. End it with one call of either {@link #finish} or {@link #cancel}. */
    public static final class Upload {
        private final int future;
        private final int body;
        private final int stream;
        private boolean isIntact = true;

        private Upload(int future, int body, int stream) {
            this.future = future;
            this.body = body;
            this.stream = stream;
        }

        /** Sends more of the body. Returns false if the server accepts no more; {@link #finish} then says why. */
        public boolean write(byte[] bytes) {
            int result = Memory.allocate(RESULT_BYTES);
            int offset = 0;
            while (isIntact && offset < bytes.length) {
                int size = (int) Math.min(bytes.length - offset, awaitRoom(result));
                if (size > 0) {
                    int piece = Memory.copy(bytes, offset, size);
                    writeStream(stream, piece, size, result);
                    Memory.freeFrom(piece);
                    checkResult(result, 4);
                    offset += size;
                }
            }
            Memory.freeFrom(result);
            return isIntact;
        }

        /** Waits until the stream accepts bytes or has failed, and returns how many it accepts. */
        private long awaitRoom(int result) {
            await(subscribeStream(stream));
            checkWrite(stream, result);
            checkResult(result, 8);
            return isIntact ? Memory.getLong(result + 8) : 0;
        }

        private void checkResult(int result, int errorOffset) {
            if (Memory.getByte(result) != 0) {
                dropStreamError(result + errorOffset);
                isIntact = false;
            }
        }

        /** Ends the body, and waits for the response. */
        public Response finish() throws IOException {
            int result = Memory.allocate(RESULT_BYTES);
            try {
                dropOutputStream(stream);
                if (isIntact) {
                    finishBody(body, 0, 0, result);
                } else {
                    dropOutgoingBody(body);
                }
                return readResponse(awaitResponse(future, result), result);
            } finally {
                Memory.freeFrom(result);
            }
        }

        /** Breaks the connection, so that the server cannot take the body for complete. */
        public void cancel() {
            dropOutputStream(stream);
            dropOutgoingBody(body);
            dropFuture(future);
        }
    }

    private static int newRequest(String method, URI url, Map<String, String> headers, int result) {
        int fields = newFields();
        for (Map.Entry<String, String> header : headers.entrySet()) {
            addHeader(fields, header.getKey(), header.getValue(), result);
        }
        int request = newOutgoingRequest(fields);
        String query = url.getRawQuery() == null ? "" : "?" + url.getRawQuery();
        Memory.Text path = Memory.text((url.getRawPath().isEmpty() ? "/" : url.getRawPath()) + query);
        Memory.Text authority = Memory.text(url.getRawAuthority());
        Memory.Text methodName = Memory.text(method);
        int methodCase = METHODS.contains(method) ? METHODS.indexOf(method) : METHODS.size();
        int failures = setMethod(request, methodCase, methodName.address(), methodName.size())
                + setScheme(request, 1, url.getScheme().equals("http") ? 0 : 1, 0, 0)
                + setAuthority(request, 1, authority.address(), authority.size())
                + setPathWithQuery(request, 1, path.address(), path.size());
        if (failures != 0) {
            throw SinkException.refused("the request's method or URL is invalid");
        }
        return request;
    }

    private static void addHeader(int fields, String name, String value, int result) {
        Memory.Text nameText = Memory.text(name);
        Memory.Text valueText = Memory.text(value);
        appendField(fields, nameText.address(), nameText.size(), valueText.address(), valueText.size(), result);
        if (Memory.getByte(result) != 0) {
            throw SinkException.refused("the header " + name + " is invalid or not allowed");
        }
    }

    private static void await(int pollable) {
        block(pollable);
        dropPollable(pollable);
    }

    private static int awaitResponse(int future, int result) throws IOException {
        await(subscribe(future));
        getResponse(future, result);
        dropFuture(future);
        if (Memory.getByte(result + 16) != 0) {
            throw failure(result + 24);
        }
        return Memory.getInt(result + 24);
    }

    private static Response readResponse(int response, int result) throws IOException {
        int status = responseStatus(response);
        Map<String, String> headers = readHeaders(response, result);
        consume(response, result);
        int incomingBody = Memory.getInt(result + 4);
        bodyInput(incomingBody, result);
        int stream = Memory.getInt(result + 4);
        try {
            return new Response(status, headers, readText(stream, result));
        } finally {
            dropInputStream(stream);
            dropIncomingBody(incomingBody);
            dropResponse(response);
        }
    }

    private static Map<String, String> readHeaders(int response, int result) {
        int fields = responseHeaders(response);
        fieldEntries(fields, result);
        dropFields(fields);
        Map<String, String> headers = new HashMap<>();
        for (int index = 0; index < Memory.getInt(result + 4); index++) {
            int entry = Memory.getInt(result) + 16 * index;
            headers.put(Memory.getString(entry), Memory.getString(entry + 8));
        }
        return headers;
    }

    private static String readText(int stream, int result) throws IOException {
        ByteArrayOutputStream text = new ByteArrayOutputStream();
        while (text.size() <= MAX_BODY_BYTES) {
            blockingRead(stream, 64 << 10, result);
            if (Memory.getByte(result) != 0) {
                if (dropStreamError(result + 4)) {
                    throw new IOException("the response was interrupted");
                }
                return new String(text.toByteArray(), UTF_8);
            }
            int piece = Memory.getInt(result + 4);
            text.write(Memory.bytes(piece, Memory.getInt(result + 8)));
            Memory.freeFrom(piece);
        }
        throw new IOException("the response is larger than 1 MiB");
    }

    /** Frees a {@code stream-error}. Returns false if it only says that the stream is closed. */
    private static boolean dropStreamError(int error) {
        boolean hasFailed = Memory.getByte(error) == 0;
        if (hasFailed) {
            dropError(Memory.getInt(error + 4));
        }
        return hasFailed;
    }

    private static IOException failure(int errorCode) {
        String[] names = ERRORS.split(" ", -1);
        int number = Memory.getByte(errorCode);
        String name = number < names.length ? names[number] : "error-code " + number + " of wasi:http";
        return new IOException("the request failed: " + name);
    }

    @Import(module = TYPES, name = "[constructor]fields")
    private static native int newFields();

    @Import(module = TYPES, name = "[method]fields.append")
    private static native void appendField(int fields, int name, int nameSize, int value, int valueSize, int result);

    @Import(module = TYPES, name = "[constructor]outgoing-request")
    private static native int newOutgoingRequest(int fields);

    @Import(module = TYPES, name = "[method]outgoing-request.set-method")
    private static native int setMethod(int request, int method, int other, int otherSize);

    @Import(module = TYPES, name = "[method]outgoing-request.set-scheme")
    private static native int setScheme(int request, int isPresent, int scheme, int other, int otherSize);

    @Import(module = TYPES, name = "[method]outgoing-request.set-authority")
    private static native int setAuthority(int request, int isPresent, int authority, int size);

    @Import(module = TYPES, name = "[method]outgoing-request.set-path-with-query")
    private static native int setPathWithQuery(int request, int isPresent, int path, int size);

    @Import(module = TYPES, name = "[method]outgoing-request.body")
    private static native void requestBody(int request, int result);

    @Import(module = "wasi:http/outgoing-handler@0.2.12", name = "handle")
    private static native void handle(int request, int hasOptions, int options, int result);

    @Import(module = TYPES, name = "[method]outgoing-body.write")
    private static native void bodyOutput(int body, int result);

    @Import(module = STREAMS, name = "[method]output-stream.subscribe")
    private static native int subscribeStream(int stream);

    @Import(module = STREAMS, name = "[method]output-stream.check-write")
    private static native void checkWrite(int stream, int result);

    @Import(module = STREAMS, name = "[method]output-stream.write")
    private static native void writeStream(int stream, int bytes, int size, int result);

    @Import(module = TYPES, name = "[static]outgoing-body.finish")
    private static native void finishBody(int body, int hasTrailers, int trailers, int result);

    @Import(module = TYPES, name = "[method]future-incoming-response.subscribe")
    private static native int subscribe(int future);

    @Import(module = POLL, name = "[method]pollable.block")
    private static native void block(int pollable);

    @Import(module = TYPES, name = "[method]future-incoming-response.get")
    private static native void getResponse(int future, int result);

    @Import(module = TYPES, name = "[method]incoming-response.status")
    private static native int responseStatus(int response);

    @Import(module = TYPES, name = "[method]incoming-response.headers")
    private static native int responseHeaders(int response);

    @Import(module = TYPES, name = "[method]fields.entries")
    private static native void fieldEntries(int fields, int result);

    @Import(module = TYPES, name = "[method]incoming-response.consume")
    private static native void consume(int response, int result);

    @Import(module = TYPES, name = "[method]incoming-body.stream")
    private static native void bodyInput(int body, int result);

    @Import(module = STREAMS, name = "[method]input-stream.blocking-read")
    private static native void blockingRead(int stream, long maxBytes, int result);

    @Import(module = TYPES, name = "[resource-drop]fields")
    private static native void dropFields(int fields);

    @Import(module = TYPES, name = "[resource-drop]outgoing-body")
    private static native void dropOutgoingBody(int body);

    @Import(module = TYPES, name = "[resource-drop]future-incoming-response")
    private static native void dropFuture(int future);

    @Import(module = TYPES, name = "[resource-drop]incoming-response")
    private static native void dropResponse(int response);

    @Import(module = TYPES, name = "[resource-drop]incoming-body")
    private static native void dropIncomingBody(int body);

    @Import(module = STREAMS, name = "[resource-drop]output-stream")
    private static native void dropOutputStream(int stream);

    @Import(module = STREAMS, name = "[resource-drop]input-stream")
    private static native void dropInputStream(int stream);

    @Import(module = POLL, name = "[resource-drop]pollable")
    private static native void dropPollable(int pollable);

    @Import(module = "wasi:io/error@0.2.12", name = "[resource-drop]error")
    private static native void dropError(int error);
}
