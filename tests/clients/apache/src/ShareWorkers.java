import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Members of a share group, a thread each. A record's value says what to do with it. Prints a line for each delivery: worker,
 * offset, delivery count, and the time in milliseconds. Arguments: bootstrap servers, group and topic, number of workers.
 */
public final class ShareWorkers {
    /** Longer than the shortest lock that a group can have. */
    private static final long SLOW_MS = 18_000;

    public static void main(String[] arguments) {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        for (int number = 0; number < Integer.parseInt(arguments[2]); number++) {
            int worker = number;
            new Thread(() -> work(arguments[0], arguments[1], worker)).start();
        }
    }

    private static void work(String bootstrap, String name, int worker) {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", bootstrap, "group.id", name, "share.acknowledgement.mode", "explicit",
            "share.acquire.mode", "record_limit", "max.poll.records", 5);
        // A renewed record is polled again. By offset: when this worker received it.
        var renewed = new HashMap<Long, Long>();
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(name));
            while (true) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    long now = System.currentTimeMillis();
                    Long since = renewed.remove(record.offset());
                    if (since == null) {
                        since = now;
                        System.out.println(worker + " " + record.offset() + " " + record.deliveryCount().orElseThrow() + " " + now);
                    }
                    var outcome = handle(record, now - since);
                    if (outcome == AcknowledgeType.RENEW) {
                        renewed.put(record.offset(), since);
                    }
                    consumer.acknowledge(record, outcome);
                }
                consumer.commitSync();
            }
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
    }

    private static AcknowledgeType handle(ConsumerRecord<String, String> record, long heldMs) throws InterruptedException {
        boolean isFirst = record.deliveryCount().orElseThrow() == 1;
        Thread.sleep(switch (record.value()) {
            case "hang" -> isFirst ? Long.MAX_VALUE : 0;
            case "slow" -> 1_000;
            default -> 10;
        });
        return switch (record.value()) {
            case "reject" -> AcknowledgeType.REJECT;
            case "release" -> AcknowledgeType.RELEASE;
            case "release once" -> isFirst ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
            case "slow" -> heldMs < SLOW_MS ? AcknowledgeType.RENEW : AcknowledgeType.ACCEPT;
            default -> AcknowledgeType.ACCEPT;
        };
    }
}
