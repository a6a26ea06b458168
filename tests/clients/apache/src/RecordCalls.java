import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListOffsetsOptions;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.TopicPartition;

/** The calls of the console producer and consumer, kafka-get-offsets, kafka-delete-records, and a console's page of messages. */
final class RecordCalls {
    private static final TopicPartition WRITTEN = new TopicPartition("records", 0);
    private static final TopicPartition EMPTY = new TopicPartition("records", 1);
    /** Timestamps are this many milliseconds since 1970, and a few more. */
    private static final long TIME = 1_700_000_000_000L;

    private final Interview interview;
    private final Admin admin;

    RecordCalls(Interview interview) {
        this.interview = interview;
        admin = interview.admin;
    }

    void make() throws Exception {
        interview.create(WRITTEN.topic(), 2, Map.of("retention.ms", "-1"));
        interview.create("compacted", 1, Map.of("cleanup.policy", "compact"));
        interview.create("small", 1, Map.of("max.message.bytes", "2000"));
        interview.create("stamped", 1, Map.of("message.timestamp.type", "LogAppendTime"));
        try (var producer = interview.producer(Map.of("linger.ms", 0))) {
            produce(producer);
            interview.ask("describe producers", () ->
                admin.describeProducers(List.of(WRITTEN)).partitionResult(WRITTEN).get().activeProducers().stream()
                    .map(state -> "sequence " + state.lastSequence()).toList());
        }
        listOffsets();
        deleteRecords();
        var settings = Map.<String, Object>of(
            "auto.offset.reset", "none", "allow.auto.create.topics", false, "fetch.max.wait.ms", 50);
        try (var consumer = interview.consumer(settings)) {
            browse(consumer);
        }
    }

    private void produce(Producer<String, String> producer) {
        for (long time : new long[] {10, 20, 50, 30, 40}) {
            send("at time " + time, producer, new ProducerRecord<>(WRITTEN.topic(), 0, TIME + time, "key", "value " + time));
        }
        send("with a key to a compacted topic", producer, new ProducerRecord<>("compacted", "key", "value"));
        send("a tombstone to a compacted topic", producer, new ProducerRecord<>("compacted", "key", null));
        send("without a key to a compacted topic", producer, new ProducerRecord<>("compacted", "value"));
        send("more than max.message.bytes", producer, new ProducerRecord<>("small", "v".repeat(3000)));
        send("after a refusal", producer, new ProducerRecord<>("small", "value"));
        long tomorrow = System.currentTimeMillis() + Duration.ofDays(1).toMillis();
        send("with tomorrow's time", producer, new ProducerRecord<>("small", 0, tomorrow, "key", "value"));
        send("to a topic that is created for it", producer, new ProducerRecord<>("created-by-producer", "value"));
        send("to a topic with a blank in its name", producer, new ProducerRecord<>("two words", "value"));
        interview.ask("produce with LogAppendTime replaces the time", () ->
            producer.send(new ProducerRecord<>("stamped", 0, TIME, "key", "value")).get().timestamp() > TIME);
    }

    private void send(String how, Producer<String, String> producer, ProducerRecord<String, String> record) {
        interview.ask("produce " + how, () -> "offset " + producer.send(record).get().offset());
    }

    private void listOffsets() {
        var specs = Map.of(
            "earliest", OffsetSpec.earliest(), "latest", OffsetSpec.latest(), "max timestamp", OffsetSpec.maxTimestamp(),
            "earliest local", OffsetSpec.earliestLocal(), "latest tiered", OffsetSpec.latestTiered(),
            "earliest pending upload", OffsetSpec.earliestPendingUpload(), "before all", OffsetSpec.forTimestamp(0),
            "between two", OffsetSpec.forTimestamp(TIME + 25), "after all", OffsetSpec.forTimestamp(TIME + 99));
        specs.forEach((name, spec) -> {
            interview.ask("offset " + name, () -> offset(WRITTEN, spec, IsolationLevel.READ_UNCOMMITTED));
            interview.ask("offset " + name + " of an empty partition", () -> offset(EMPTY, spec, IsolationLevel.READ_UNCOMMITTED));
        });
        interview.ask("offset latest, read committed", () -> offset(WRITTEN, OffsetSpec.latest(), IsolationLevel.READ_COMMITTED));
    }

    private Object offset(TopicPartition partition, OffsetSpec spec, IsolationLevel isolation) throws Exception {
        var found = admin.listOffsets(Map.of(partition, spec), new ListOffsetsOptions(isolation)).partitionResult(partition).get();
        return "offset " + found.offset() + ", time " + found.timestamp();
    }

    private void deleteRecords() {
        deleteRecords("", WRITTEN, 2);
        deleteRecords(" that are deleted", WRITTEN, 1);
        deleteRecords(" beyond the end", WRITTEN, 99);
        deleteRecords(" before a negative offset", WRITTEN, -5);
        deleteRecords(" up to the end", new TopicPartition("stamped", 0), -1);
        deleteRecords(" of an empty partition", EMPTY, 0);
        deleteRecords(" of a compacted topic", new TopicPartition("compacted", 0), 1);
        interview.ask("offset earliest after deleting", () ->
            offset(WRITTEN, OffsetSpec.earliest(), IsolationLevel.READ_UNCOMMITTED));
        interview.ask("offset before all after deleting", () ->
            offset(WRITTEN, OffsetSpec.forTimestamp(0), IsolationLevel.READ_UNCOMMITTED));
    }

    private void deleteRecords(String which, TopicPartition partition, long before) {
        interview.ask("delete records" + which, () -> {
            var result = admin.deleteRecords(Map.of(partition, RecordsToDelete.beforeOffset(before)));
            return "starts at " + result.lowWatermarks().get(partition).get().lowWatermark();
        });
    }

    private void browse(Consumer<String, String> consumer) {
        interview.ask("partitions for a consumer", () -> consumer.partitionsFor(WRITTEN.topic()).size());
        interview.ask("partitions of an unknown topic for a consumer", () -> consumer.partitionsFor("unknown"));
        consumer.assign(List.of(WRITTEN));
        interview.ask("fetch", () -> fetch(consumer, 3));
        interview.ask("fetch deleted records", () -> fetch(consumer, 0));
        interview.ask("fetch beyond the end", () -> fetch(consumer, 99));
    }

    private static Object fetch(Consumer<String, String> consumer, long offset) throws Exception {
        consumer.seek(WRITTEN, offset);
        var read = new ArrayList<String>();
        Interview.await("the last record is read", () -> {
            for (var record : consumer.poll(Duration.ofMillis(100))) {
                read.add(record.offset() + " " + record.timestampType() + " " + record.timestamp() + " " + record.value());
            }
            return consumer.position(WRITTEN) == 5;
        });
        return read;
    }
}
