import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import javax.security.auth.callback.Callback;
import javax.security.auth.callback.UnsupportedCallbackException;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerTokenCallback;
import org.apache.kafka.common.security.plain.PlainLoginModule;
import org.apache.kafka.common.security.scram.ScramLoginModule;

/** Translates the command `secure` into the client's settings. */
public final class Security {
    /** When the client should ask for a token again. The broker goes by the token's own expiry. */
    private static final long TOKEN_LIFETIME_MS = 3_600_000;

    static Map<String, Object> settingsOf(JsonNode command) throws IOException {
        Map<String, Object> settings = new HashMap<>();
        settings.put("security.protocol", command.hasNonNull("mechanism") ? "SASL_SSL" : "SSL");
        settings.put("ssl.truststore.type", "PEM");
        settings.put("ssl.truststore.location", command.get("ca").asText());
        if (command.hasNonNull("certificate")) {
            settings.put("ssl.keystore.type", "PEM");
            settings.put("ssl.keystore.certificate.chain", Files.readString(Path.of(command.get("certificate").asText())));
            settings.put("ssl.keystore.key", Files.readString(Path.of(command.get("key").asText())));
        }
        if (command.hasNonNull("mechanism")) {
            String mechanism = command.get("mechanism").asText();
            Class<?> module = switch (mechanism) {
                case "PLAIN" -> PlainLoginModule.class;
                case "OAUTHBEARER" -> OAuthBearerLoginModule.class;
                default -> ScramLoginModule.class;
            };
            settings.put("sasl.mechanism", mechanism);
            // JSON and JAAS quote strings alike.
            settings.put("sasl.jaas.config",
                    "%s required username=%s password=%s;".formatted(module.getName(), command.get("user"), command.get("secret")));
            if (module == OAuthBearerLoginModule.class) {
                settings.put("sasl.login.callback.handler.class", TokenSource.class);
            }
        }
        return settings;
    }

    private record Token(String value, String principalName, Set<String> scope, Long startTimeMs, long lifetimeMs)
            implements OAuthBearerToken {}

    /** Supplies the JAAS option `password` as the token, in place of an identity provider. */
    public static final class TokenSource implements AuthenticateCallbackHandler {
        private Map<String, ?> options;

        @Override
        public void configure(Map<String, ?> settings, String mechanism, List<AppConfigurationEntry> entries) {
            options = entries.get(0).getOptions();
        }

        @Override
        public void handle(Callback[] callbacks) throws UnsupportedCallbackException {
            for (Callback callback : callbacks) {
                if (!(callback instanceof OAuthBearerTokenCallback request)) {
                    throw new UnsupportedCallbackException(callback);
                }
                long now = System.currentTimeMillis();
                String user = (String) options.get("username");
                request.token(new Token((String) options.get("password"), user, Set.of(), now, now + TOKEN_LIFETIME_MS));
            }
        }

        @Override
        public void close() {}
    }
}
