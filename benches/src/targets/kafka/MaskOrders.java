import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Properties;
import java.util.Scanner;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;

/** The benchmark's transform in Kafka Streams. It takes the broker's address and a directory, then lines that pause and resume it. */
public final class MaskOrders {
    private static final ObjectMapper JSON = new ObjectMapper();

    public static void main(String[] arguments) {
        var settings = new Properties();
        settings.put("application.id", "mask-orders");
        settings.put("bootstrap.servers", arguments[0]);
        settings.put("state.dir", arguments[1]);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("default.key.serde", Serdes.ByteArraySerde.class);
        settings.put("default.value.serde", Serdes.ByteArraySerde.class);
        var topology = new StreamsBuilder();
        topology.<byte[], byte[]>stream("in").flatMapValues(MaskOrders::mask).to("out");
        var streams = new KafkaStreams(topology.build(), settings);
        streams.start();
        System.out.println("started");
        for (var lines = new Scanner(System.in); lines.hasNextLine(); System.out.println("done")) {
            if (lines.nextLine().equals("Pause")) {
                streams.pause();
            } else {
                streams.resume();
            }
        }
        System.exit(0);
    }

    private static List<byte[]> mask(byte[] value) {
        try {
            var order = (ObjectNode) JSON.readTree(value);
            if (order.get("total").asDouble() <= 100) {
                return List.of();
            }
            String email = order.get("email").asText();
            order.put("email", "*".repeat(email.length() - 4) + email.substring(email.length() - 4));
            order.remove("card");
            return List.of(JSON.writeValueAsBytes(order));
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
