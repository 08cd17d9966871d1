package weir.flink.job;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.cert.CertificateFactory;
import java.util.Arrays;
import java.util.Base64;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.flink.kafka.shaded.org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule;
import org.apache.flink.kafka.shaded.org.apache.kafka.common.security.plain.PlainLoginModule;
import org.apache.flink.kafka.shaded.org.apache.kafka.common.security.scram.ScramLoginModule;
import weir.flink.contract.WeirException;
import weir.flink.worker.Login;
import weir.flink.worker.Program;

/** The properties of Kafka's client, with the secrets of the machine that it runs on. That client hides them in its log. */
final class Logins {
    private static final Pattern OLD_KEY = Pattern.compile("-----BEGIN (?:RSA|EC) PRIVATE KEY-----([^-]*)");
    private static final int SEQUENCE = 0x30;
    private static final int OCTETS = 4;
    private static final byte[] VERSION_0 = {2, 1, 0};

    private Logins() {}

    static Map<String, String> properties(Description description) throws IOException {
        Map<String, String> all = description.below("kafka.");
        if (description.optional("connection").isPresent()) {
            Map<String, String> worker =
                    description.sink(description.list("sinks").get(0));
            worker.keySet().retainAll(Set.of("binary", "cache"));
            worker.putAll(
                    Map.of("folder", description.required("folder"), "connection", description.required("connection")));
            try (Login login = start(worker)) {
                login.properties().forEach(all::putIfAbsent);
            }
            if (all.containsKey("weir.mechanism")) {
                addSasl(all, worker);
            }
        }
        if (all.containsKey("weir.cert-file")) {
            addCertificate(
                    all, all.get("weir.cert-file"), all.getOrDefault("weir.key-file", all.get("weir.cert-file")));
        }
        all.keySet().removeIf(key -> key.startsWith("weir."));
        return all;
    }

    static Login start(Map<String, ?> worker) throws IOException {
        return new Login(
                new Program((String) worker.get("binary"), (String) worker.get("cache")),
                (String) worker.get("folder"),
                (String) worker.get("connection"));
    }

    private static void addSasl(Map<String, String> all, Map<String, String> worker) {
        String mechanism = all.get("weir.mechanism");
        all.put("sasl.mechanism", mechanism);
        if (mechanism.equals("OAUTHBEARER")) {
            all.put("sasl.login.callback.handler.class", Tokens.Placeholder.class.getName());
            all.put("sasl.jaas.config", jaas(OAuthBearerLoginModule.class, worker));
            all.put("sasl.client.callback.handler.class", Tokens.class.getName());
        } else {
            Class<?> module = mechanism.equals("PLAIN") ? PlainLoginModule.class : ScramLoginModule.class;
            all.put(
                    "sasl.jaas.config",
                    jaas(module, Map.of("username", all.get("weir.user"), "password", all.get("weir.secret"))));
        }
    }

    private static String jaas(Class<?> module, Map<String, String> options) {
        StringBuilder text = new StringBuilder(module.getName()).append(" required");
        options.forEach((key, value) -> text.append(" " + key + "=\""
                + value.replace("\\", "\\\\")
                        .replace("\"", "\\\"")
                        .replace("\n", "\\n")
                        .replace("\r", "\\r") + "\""));
        return text.append(';').toString();
    }

    private static void addCertificate(Map<String, String> all, String chainFile, String keyFile) throws WeirException {
        try {
            String chain = Files.readString(Path.of(chainFile));
            all.put("ssl.keystore.type", "PEM");
            all.put("ssl.keystore.certificate.chain", chain);
            all.put("ssl.keystore.key", asPkcs8(Files.readString(Path.of(keyFile)), chain));
        } catch (IOException | GeneralSecurityException e) {
            throw new WeirException(
                    "flink-option",
                    "cannot read " + chainFile + " and " + keyFile
                            + ". Put them on the JobManager and on each TaskManager",
                    e);
        }
    }

    /** Java reads only PKCS #8 (RFC 5208). That wraps OpenSSL's older forms with the algorithm, which the certificate names. */
    private static String asPkcs8(String key, String chain) throws GeneralSecurityException {
        Matcher old = OLD_KEY.matcher(key);
        if (!old.find()) {
            return key;
        }
        byte[] first = chain.substring(Math.max(0, chain.indexOf("-----BEGIN CERTIFICATE")))
                .getBytes(UTF_8);
        byte[] info = CertificateFactory.getInstance("X.509")
                .generateCertificate(new ByteArrayInputStream(first))
                .getPublicKey()
                .getEncoded();
        int at = 2 + (info[1] < 0 ? info[1] & 0x7f : 0);
        byte[] algorithm = Arrays.copyOfRange(info, at, at + 2 + info[at + 1]);
        byte[] wrapped = der(
                SEQUENCE,
                VERSION_0,
                algorithm,
                der(OCTETS, Base64.getMimeDecoder().decode(old.group(1))));
        return "-----BEGIN PRIVATE KEY-----\n" + Base64.getMimeEncoder().encodeToString(wrapped)
                + "\n-----END PRIVATE KEY-----\n";
    }

    private static byte[] der(int tag, byte[]... parts) {
        int length = Arrays.stream(parts).mapToInt(part -> part.length).sum();
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        out.write(tag);
        if (length > 0xff) {
            out.write(0x82);
            out.write(length >> 8);
        } else if (length > 0x7f) {
            out.write(0x81);
        }
        out.write(length);
        Arrays.stream(parts).forEach(out::writeBytes);
        return out.toByteArray();
    }
}
