import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.Map;
import java.util.Scanner;
import org.apache.flink.avro.shaded.org.apache.avro.Schema;
import org.apache.flink.avro.shaded.org.apache.avro.SchemaCompatibility;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumReader;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericRecord;
import org.apache.flink.avro.shaded.org.apache.avro.io.DecoderFactory;
import org.apache.flink.formats.avro.registry.confluent.ConfluentRegistryAvroDeserializationSchema;
import org.apache.flink.formats.avro.registry.confluent.ConfluentRegistryAvroSerializationSchema;

/** Confluent's Java client inside Flink's Avro format, and Apache Avro's compatibility check. See `../clients.py`. */
public class Driver {
    static final ObjectMapper JSON = new ObjectMapper();

    public static void main(String[] arguments) throws Exception {
        var lines = new Scanner(System.in, StandardCharsets.UTF_8);
        while (lines.hasNextLine()) {
            System.out.write(JSON.writeValueAsBytes(answer(JSON.readTree(lines.nextLine()), arguments[0])));
            System.out.println();
        }
    }

    static Object answer(JsonNode command, String url) throws Exception {
        switch (command.get("do").asText()) {
            case "write": {
                var schema = parse(command, "imported", "schema");
                var json = DecoderFactory.get().jsonDecoder(schema, command.get("value").toString());
                var format = ConfluentRegistryAvroSerializationSchema.forGeneric(command.get("topic").asText() + "-value", schema, url);
                var record = new GenericDatumReader<GenericRecord>(schema).read(null, json);
                return Map.of("framed", HexFormat.of().formatHex(format.serialize(record)));
            }
            case "read": {
                var format = ConfluentRegistryAvroDeserializationSchema.forGeneric(parse(command, "imported", "schema"), url);
                return JSON.readTree(format.deserialize(HexFormat.of().parseHex(command.get("framed").asText())).toString());
            }
            default:
                var pair = SchemaCompatibility.checkReaderWriterCompatibility(parse(command, "reader"), parse(command, "writer"));
                var rules = pair.getResult().getIncompatibilities().stream().map(it -> it.getType()).toList();
                return Map.of("rules", rules, "writer", pair.getWriter().toString());
        }
    }

    /** Returns the last schema, which may name the earlier ones. */
    static Schema parse(JsonNode command, String... fields) {
        var parser = new Schema.Parser();
        Schema schema = null;
        for (var field : fields) {
            schema = parser.parse(command.get(field).asText());
        }
        return schema;
    }
}
