import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The clients of one cluster, and its responses by call name. Responses omit anything that varies between runs. */
final class Interview implements AutoCloseable {
    static final int BROKER = 1;
    static final int UNKNOWN_BROKER = 77;
    private static final Duration WAIT = Duration.ofSeconds(90);
    private static final ConfigResource MARKER = new ConfigResource(ConfigResource.Type.TOPIC, "marker");

    final String address;
    final Admin admin;
    final Map<String, Object> answers = new LinkedHashMap<>();
    private long marks = 1_000_000;

    Interview(String address) throws Exception {
        this.address = address;
        admin = Admin.create(settings(Map.of()));
        await("the broker is listed", () -> !admin.describeCluster().nodes().get().isEmpty());
        create(MARKER.name(), 1, Map.of());
    }

    /** Records the result of a call or its future. For an error it records only the class: messages may differ. */
    void ask(String name, Callable<?> call) {
        Object answer;
        try {
            answer = plain(call.call());
        } catch (Exception error) {
            Throwable cause = error;
            while (cause instanceof ExecutionException) {
                cause = cause.getCause();
            }
            System.err.println(address + ", " + name + ": " + cause);
            answer = cause.getClass().getSimpleName();
        }
        if (answers.put(name, answer) != null) {
            throw new IllegalStateException("two calls are named " + name);
        }
    }

    /** Creates a topic, and waits until its partitions are served. */
    void create(String topic, int partitions, Map<String, String> configs) throws Exception {
        admin.createTopics(List.of(new NewTopic(topic, partitions, (short) 1).configs(configs))).all().get();
        settle();
        var ends = new HashMap<TopicPartition, OffsetSpec>();
        for (int partition = 0; partition < partitions; partition++) {
            ends.put(new TopicPartition(topic, partition), OffsetSpec.latest());
        }
        admin.listOffsets(ends).all().get();
    }

    /**
     * Waits until the broker has applied all changes so far: Kafka's controller answers before that. Changes are applied in
     * order, but each is shown before it is in force; so the second mark is shown only once all before the first is in force.
     */
    void settle() throws Exception {
        for (int round = 0; round < 2; round++) {
            String mark = Long.toString(++marks);
            var change = new AlterConfigOp(new ConfigEntry("retention.ms", mark), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(MARKER, List.of(change))).all().get();
            await("a change is shown", () -> {
                var shown = admin.describeConfigs(List.of(MARKER)).all().toCompletionStage().toCompletableFuture();
                return shown.handle((configs, error) -> error == null && mark.equals(configs.get(MARKER).get("retention.ms").value()))
                    .get();
            });
        }
    }

    KafkaProducer<String, String> producer(Map<String, Object> more) {
        return new KafkaProducer<>(settings(more), new StringSerializer(), new StringSerializer());
    }

    KafkaConsumer<String, String> consumer(Map<String, Object> more) {
        return new KafkaConsumer<>(settings(more), new StringDeserializer(), new StringDeserializer());
    }

    private Map<String, Object> settings(Map<String, Object> more) {
        var settings = new HashMap<>(more);
        settings.put("bootstrap.servers", address);
        settings.put("metric.reporters", "");
        return settings;
    }

    static void await(String what, Callable<Boolean> condition) throws Exception {
        long deadline = System.nanoTime() + WAIT.toNanos();
        while (!condition.call()) {
            if (System.nanoTime() > deadline) {
                throw new TimeoutException("waited in vain until " + what);
            }
            Thread.sleep(20);
        }
    }

    /** A map of names and values, given in turn. Values may be null. */
    static Map<String, Object> fields(Object... namesAndValues) {
        var fields = new TreeMap<String, Object>();
        for (int at = 0; at < namesAndValues.length; at += 2) {
            fields.put((String) namesAndValues[at], namesAndValues[at + 1]);
        }
        return fields;
    }

    /** Maps stay maps, with sorted keys; all else becomes text, collections sorted. */
    private static Object plain(Object value) throws Exception {
        if (value instanceof Future<?> future) {
            Object result = future.get();
            return result == null ? "done" : plain(result);
        } else if (value instanceof Map<?, ?> map) {
            var sorted = new TreeMap<String, Object>();
            for (var entry : map.entrySet()) {
                sorted.put(entry.getKey().toString(), plain(entry.getValue()));
            }
            return sorted;
        } else if (value instanceof Collection<?> collection) {
            var texts = new ArrayList<String>();
            for (Object element : collection) {
                texts.add(plain(element).toString());
            }
            return texts.stream().sorted().toList().toString();
        } else if (value instanceof Optional<?> optional) {
            return plain(optional.orElse(null));
        } else if (value instanceof OptionalInt number) {
            return number.isPresent() ? Integer.toString(number.getAsInt()) : "none";
        } else if (value instanceof OptionalLong number) {
            return number.isPresent() ? Long.toString(number.getAsLong()) : "none";
        } else if (value instanceof Node node) {
            return "broker " + node.id();
        } else if (value instanceof Throwable error) {
            return error.getClass().getSimpleName();
        }
        return value == null ? "none" : value.toString();
    }

    @Override
    public void close() {
        admin.close(Duration.ZERO);
    }
}
