import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.StringJoiner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.LongDeserializer;
import org.apache.kafka.common.serialization.LongSerializer;

/**
 * Arguments: a broker and a topic. Each line of input has a number of records and their rate per second. The line of output has
 * the nanoseconds that each took from send to poll.
 */
public class Tailing {
    private static final long SECOND = 1_000_000_000L;

    public static void main(String[] arguments) {
        String server = arguments[0], topic = arguments[1];
        var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", server), new LongSerializer(), new LongSerializer());
        var settings = Map.<String, Object>of("bootstrap.servers", server, "group.id", topic, "auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(settings, new LongDeserializer(), new LongDeserializer());
        consumer.subscribe(List.of(topic));
        // Kafka names a leader before that accepts batches. A second batch could then overtake the first for good.
        int partitions = producer.partitionsFor(topic).size();
        for (int partition = 0; partition < partitions; partition++) {
            producer.send(new ProducerRecord<>(topic, partition, 0L, 0L));
        }
        for (int arrived = 0; arrived < partitions; ) {
            arrived += consumer.poll(Duration.ofSeconds(1)).count();
        }
        System.out.println("ready");
        for (var input = new Scanner(System.in); input.hasNextLong(); ) {
            long records = input.nextLong(), rate = input.nextLong(), began = System.nanoTime();
            var sent = CompletableFuture.runAsync(() -> {
                for (long number = 0; number < records; number++) {
                    LockSupport.parkNanos(began + number * SECOND / rate - System.nanoTime());
                    producer.send(new ProducerRecord<>(topic, began + number, System.nanoTime()));
                }
            });
            var latencies = new StringJoiner(" ");
            for (long arrived = 0; arrived < records; ) {
                var polled = consumer.poll(Duration.ofSeconds(90));
                if (polled.isEmpty()) {
                    System.err.println(arrived + " of " + records + " records arrived");
                    System.exit(1);
                }
                long now = System.nanoTime();
                polled.forEach(record -> latencies.add(Long.toString(now - record.value())));
                arrived += polled.count();
            }
            sent.join();
            System.out.println(latencies);
        }
        System.exit(0);
    }
}
