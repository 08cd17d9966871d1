package weir.flink.job;

import static java.util.stream.Collectors.toMap;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import javax.security.auth.callback.Callback;
import javax.security.auth.callback.UnsupportedCallbackException;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.flink.kafka.shaded.org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.flink.kafka.shaded.org.apache.kafka.common.security.auth.SaslExtensions;
import org.apache.flink.kafka.shaded.org.apache.kafka.common.security.auth.SaslExtensionsCallback;
import org.apache.flink.kafka.shaded.org.apache.kafka.common.security.oauthbearer.OAuthBearerTokenCallback;
import org.apache.flink.kafka.shaded.org.apache.kafka.common.security.oauthbearer.internals.secured.BasicOAuthBearerToken;
import weir.flink.worker.Login;

/** Gives Kafka's client a current token at each login. Its own handler takes only JWTs, and cannot ask for an audience. */
public final class Tokens implements AuthenticateCallbackHandler {
    private static final String EXTENSION = "weir.extension.";

    private Login login;

    /** Kafka calls this. */
    public Tokens() {}

    @Override
    public void configure(Map<String, ?> settings, String mechanism, List<AppConfigurationEntry> modules) {
        try {
            login = Logins.start(modules.get(0).getOptions());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void handle(Callback[] callbacks) throws IOException, UnsupportedCallbackException {
        Map<String, String> now = login.properties();
        for (Callback callback : callbacks) {
            if (callback instanceof OAuthBearerTokenCallback) {
                ((OAuthBearerTokenCallback) callback)
                        .token(new BasicOAuthBearerToken(
                                now.get("weir.secret"), Set.of(), Long.MAX_VALUE, "unused", null));
            } else if (callback instanceof SaslExtensionsCallback) {
                Map<String, String> extensions = now.keySet().stream()
                        .filter(key -> key.startsWith(EXTENSION))
                        .collect(toMap(key -> key.substring(EXTENSION.length()), now::get));
                ((SaslExtensionsCallback) callback).extensions(new SaslExtensions(extensions));
            } else {
                throw new UnsupportedCallbackException(callback);
            }
        }
    }

    @Override
    public void close() {
        if (login != null) {
            login.close();
        }
    }

    /** The login module needs a token of its own, which no broker sees. Kafka's maker needs Jackson, which Flink lacks. */
    public static final class Placeholder implements AuthenticateCallbackHandler {
        /** Kafka calls this. */
        public Placeholder() {}

        @Override
        public void configure(Map<String, ?> settings, String mechanism, List<AppConfigurationEntry> modules) {}

        @Override
        public void handle(Callback[] callbacks) {
            long end = System.currentTimeMillis() + Duration.ofDays(1).toMillis();
            for (Callback callback : callbacks) {
                if (callback instanceof OAuthBearerTokenCallback) {
                    ((OAuthBearerTokenCallback) callback)
                            .token(new BasicOAuthBearerToken("unused", Set.of(), end, "unused", null));
                }
            }
        }

        @Override
        public void close() {}
    }
}
