import com.fasterxml.jackson.databind.ObjectMapper;
import io.apicurio.registry.resolver.ParsedSchema;
import io.apicurio.registry.resolver.SchemaLookupResult;
import io.apicurio.registry.resolver.SchemaParser;
import io.apicurio.registry.resolver.SchemaResolver;
import io.apicurio.registry.resolver.data.Record;
import io.apicurio.registry.resolver.strategy.ArtifactReference;
import io.apicurio.registry.resolver.strategy.ArtifactReferenceResolverStrategy;
import io.apicurio.registry.rest.client.RegistryClient;
import io.apicurio.registry.serde.data.KafkaSerdeMetadata;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.avro.Schema;

/** Lets Apicurio's converter register its schemas through Confluent's API, as Confluent's converter does. */
public class RegistryResolver<T> implements SchemaResolver<Schema, T> {
    private static final Duration PATIENCE = Duration.ofMinutes(4);
    private static final ObjectMapper JSON = new ObjectMapper();

    private final HttpClient client = HttpClient.newBuilder().proxy(HttpClient.Builder.NO_PROXY).version(HttpClient.Version.HTTP_1_1).build();
    private final Map<String, Long> ids = new ConcurrentHashMap<>();
    private SchemaParser<Schema, T> parser;
    private String[] origins;

    @Override
    public void configure(Map<String, ?> settings, SchemaParser<Schema, T> parser) {
        this.parser = parser;
        this.origins = settings.get("schema.registry.url").toString().split(",");
    }

    @Override
    public SchemaLookupResult<Schema> resolveSchema(Record<T> record) {
        KafkaSerdeMetadata place = (KafkaSerdeMetadata) record.metadata();
        ParsedSchema<Schema> schema = parser.getSchemaFromData(record, true);
        String subject = place.getTopic() + (place.isKey() ? "-key" : "-value");
        String text = schema.getParsedSchema().toString();
        long id = ids.computeIfAbsent(subject + text, unused -> register(subject, text));
        return SchemaLookupResult.<Schema>builder().parsedSchema(schema).globalId(id).contentId(id).build();
    }

    /** Tries the brokers in turn, since one may be dead. */
    private long register(String subject, String text) {
        long deadline = System.nanoTime() + PATIENCE.toNanos();
        String failure = "";
        for (int attempt = 0; System.nanoTime() < deadline; attempt++) {
            try {
                URI versions = URI.create(origins[attempt % origins.length] + "/subjects/" + subject + "/versions");
                HttpRequest.BodyPublisher body = HttpRequest.BodyPublishers.ofString(JSON.writeValueAsString(Map.of("schema", text)));
                HttpRequest request = HttpRequest.newBuilder(versions).header("Content-Type", "application/json").timeout(PATIENCE).POST(body).build();
                HttpResponse<String> response = client.send(request, HttpResponse.BodyHandlers.ofString());
                failure = response.body();
                if (response.statusCode() == 200) {
                    return JSON.readTree(response.body()).get("id").asLong();
                } else if (response.statusCode() < 500) {
                    break;
                }
            } catch (IOException | InterruptedException error) {
                failure = error.toString();
            }
            java.util.concurrent.locks.LockSupport.parkNanos(Duration.ofMillis(200).toNanos());
        }
        throw new IllegalStateException(subject + ": " + failure);
    }

    @Override
    public SchemaParser<Schema, T> getSchemaParser() {
        return parser;
    }

    @Override
    public SchemaLookupResult<Schema> resolveSchemaByArtifactReference(ArtifactReference reference) {
        throw new UnsupportedOperationException("a source connector only writes");
    }

    @Override
    public void setClient(RegistryClient client) {}

    @Override
    public void setArtifactResolverStrategy(ArtifactReferenceResolverStrategy<Schema, T> strategy) {}

    @Override
    public void reset() {}

    @Override
    public void close() {}
}
