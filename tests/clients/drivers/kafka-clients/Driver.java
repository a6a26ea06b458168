import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.DescribeClusterOptions;
import org.apache.kafka.clients.admin.DescribeConsumerGroupsOptions;
import org.apache.kafka.clients.admin.DescribeTopicsOptions;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Drives Kafka's own client, kafka-clients. `../../driver.py` has the commands. */
public final class Driver {
    private static final ObjectMapper JSON = new ObjectMapper();

    private final String bootstrap;
    private Map<String, Object> security = Map.of();
    private Admin lazyAdmin;
    private KafkaProducer<byte[], byte[]> producer;
    private KafkaConsumer<byte[], byte[]> consumer;

    private Driver(String bootstrap) {
        this.bootstrap = bootstrap;
    }

    public static void main(String[] arguments) throws Exception {
        Driver driver = new Driver(arguments[0]);
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            System.out.println(JSON.writeValueAsString(driver.answer(JSON.readTree(line))));
        }
        System.exit(0);
    }

    private ObjectNode answer(JsonNode command) {
        ObjectNode answer = JSON.createObjectNode();
        try {
            carryOut(command, answer);
        } catch (Exception error) {
            answer.removeAll();
            boolean isWrapped = error instanceof ExecutionException || error instanceof CompletionException;
            answer.set("error", errorOf(isWrapped ? error.getCause() : error));
        }
        return answer;
    }

    private void carryOut(JsonNode command, ObjectNode answer) throws Exception {
        String topic = command.path("topic").asText();
        String group = command.path("group").asText();
        TopicPartition place = new TopicPartition(topic, command.path("partition").asInt());
        switch (command.get("do").asText()) {
            case "about" -> {
                Properties facts = new Properties();
                facts.load(Admin.class.getResourceAsStream("/kafka/kafka-version.properties"));
                answer.put("version", facts.getProperty("version"));
                answer.set("codecs", JSON.valueToTree(List.of("none", "gzip", "snappy", "lz4", "zstd")));
                answer.set("protocols", JSON.valueToTree(List.of("classic", "consumer")));
            }
            case "secure" -> security = Security.settingsOf(command);
            case "open_producer" -> openProducer(command);
            case "send" -> send(topic, command.get("records"), answer.putArray("offsets"));
            case "begin_transaction" -> producer.beginTransaction();
            case "send_offsets" -> producer.sendOffsetsToTransaction(
                    Map.of(place, new OffsetAndMetadata(command.get("offset").asLong())), consumer.groupMetadata());
            case "end_transaction" -> {
                if (command.get("commit").asBoolean()) {
                    producer.commitTransaction();
                } else {
                    producer.abortTransaction();
                }
            }
            case "producer_throttle" -> answer.put("max_ms", metric(producer.metrics(), "produce-throttle-time-max"));
            case "consumer_throttle" -> answer.put("max_ms", metric(consumer.metrics(), "fetch-throttle-time-max"));
            case "close_producer" -> producer.close();
            case "open_consumer" -> openConsumer(topic, command);
            case "poll" -> poll(command.get("max_wait_ms").asLong(), answer);
            case "assignment" -> {
                ArrayNode partitions = answer.putArray("partitions");
                consumer.assignment().forEach(owned -> partitions.add(owned.partition()));
            }
            case "position" -> answer.put("offset", consumer.position(place));
            case "commit" -> consumer.commitSync();
            case "close_consumer" -> consumer.close();
            case "create_topic" -> {
                Map<String, String> configs = new HashMap<>();
                command.get("configs").properties().forEach(config -> configs.put(config.getKey(), config.getValue().asText()));
                NewTopic created = new NewTopic(topic, command.get("partitions").asInt(), (short) -1).configs(configs);
                admin().createTopics(List.of(created)).all().get();
            }
            case "describe_topic" -> answer.put("partitions",
                    admin().describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions().size());
            case "delete_topic" -> admin().deleteTopics(List.of(topic)).all().get();
            case "add_partitions" ->
                admin().createPartitions(Map.of(topic, NewPartitions.increaseTo(command.get("total").asInt()))).all().get();
            case "describe_configs" -> describeConfigs(topic, answer);
            case "set_config" -> alterConfig(topic, command, command.get("value").asText(), AlterConfigOp.OpType.SET);
            case "delete_config" -> alterConfig(topic, command, null, AlterConfigOp.OpType.DELETE);
            case "list_groups" -> {
                ArrayNode groups = answer.putArray("groups");
                admin().listGroups().all().get().forEach(found -> groups.add(found.groupId()));
            }
            case "describe_group" -> {
                var found = admin().describeConsumerGroups(List.of(group)).all().get().get(group);
                answer.put("state", found.groupState().toString()).put("members", found.members().size());
            }
            case "committed" -> {
                ObjectNode offsets = answer.putObject("offsets");
                admin().listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get().forEach((partition, committed) -> {
                    if (partition.topic().equals(topic)) {
                        offsets.put(String.valueOf(partition.partition()), committed.offset());
                    }
                });
            }
            case "delete_group" -> admin().deleteConsumerGroups(List.of(group)).all().get();
            case "list_offsets" ->
                answer.put("offset", admin().listOffsets(Map.of(place, specOf(command.get("at")))).all().get().get(place).offset());
            case "delete_records" ->
                admin().deleteRecords(Map.of(place, RecordsToDelete.beforeOffset(command.get("before").asLong()))).all().get();
            case "authorized_operations" -> authorizedOperations(topic, group, answer);
            default -> answer.putObject("error").put("code", "NOT_IN_CLIENT").put("message", "it has no " + command.get("do"));
        }
    }

    private Map<String, Object> settings() {
        Map<String, Object> settings = new HashMap<>(security);
        settings.put("bootstrap.servers", bootstrap);
        return settings;
    }

    private Admin admin() {
        if (lazyAdmin == null) {
            lazyAdmin = Admin.create(settings());
        }
        return lazyAdmin;
    }

    private static long metric(Map<MetricName, ? extends Metric> metrics, String name) {
        var found = metrics.values().stream().filter(metric -> metric.metricName().name().equals(name)).findAny().orElseThrow();
        return ((Number) found.metricValue()).longValue();
    }

    private void openProducer(JsonNode command) {
        Map<String, Object> settings = settings();
        settings.put("acks", command.get("acks").asText());
        settings.put("compression.type", command.get("codec").asText());
        settings.put("enable.idempotence", command.get("idempotent").asBoolean());
        command.optional("transactional_id").ifPresent(id -> settings.put("transactional.id", id.asText()));
        command.optional("timeout_ms").ifPresent(timeout -> {
            settings.put("request.timeout.ms", timeout.asInt());
            settings.put("delivery.timeout.ms", 2 * timeout.asInt());
        });
        producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
        if (command.has("transactional_id")) {
            producer.initTransactions();
        }
    }

    private void send(String topic, JsonNode records, ArrayNode offsets) throws Exception {
        List<Future<RecordMetadata>> sent = new ArrayList<>();
        for (JsonNode record : records) {
            Long timestamp = record.get("timestamp").isNull() ? null : record.get("timestamp").asLong();
            var message = new ProducerRecord<>(
                    topic, record.get("partition").asInt(), timestamp, bytesOf(record.get("key")), bytesOf(record.get("value")));
            for (JsonNode header : record.get("headers")) {
                message.headers().add(header.get(0).asText(), bytesOf(header.get(1)));
            }
            sent.add(producer.send(message));
        }
        for (Future<RecordMetadata> future : sent) {
            RecordMetadata metadata = future.get();
            if (metadata.hasOffset()) {
                offsets.add(metadata.offset());
            } else {
                offsets.addNull();
            }
        }
    }

    private void openConsumer(String topic, JsonNode command) {
        Map<String, Object> settings = settings();
        settings.put("enable.auto.commit", false);
        settings.put("check.crcs", true);
        settings.put("allow.auto.create.topics", false);
        settings.put("auto.offset.reset", command.get("reset").asText());
        settings.put("isolation.level", command.path("isolation").asText("read_uncommitted"));
        settings.put("max.partition.fetch.bytes", command.path("fetch_bytes").asInt(1 << 20));
        boolean isAlone = command.get("group").isNull();
        if (!isAlone) {
            settings.put("group.id", command.get("group").asText());
            settings.put("group.protocol", command.get("protocol").asText());
            if (command.get("protocol").asText().equals("classic")) {
                settings.put("session.timeout.ms", 6_000);
                settings.put("heartbeat.interval.ms", 500);
            }
        }
        consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        if (isAlone) {
            var partitions = consumer.partitionsFor(topic).stream();
            var places = partitions.map(found -> new TopicPartition(topic, found.partition())).toList();
            consumer.assign(places);
            places.forEach(place -> consumer.seek(place, 0));
        } else {
            consumer.subscribe(List.of(topic));
        }
    }

    private void poll(long maxWaitMs, ObjectNode answer) {
        ArrayNode records = answer.putArray("records");
        ArrayNode errors = answer.putArray("errors");
        try {
            for (var record : consumer.poll(Duration.ofMillis(maxWaitMs))) {
                ObjectNode found = records.addObject();
                found.put("partition", record.partition()).put("offset", record.offset()).put("timestamp", record.timestamp());
                found.put("key", textOf(record.key())).put("value", textOf(record.value()));
                ArrayNode headers = found.putArray("headers");
                record.headers().forEach(header -> headers.addArray().add(header.key()).add(textOf(header.value())));
            }
        } catch (KafkaException error) {
            errors.add(errorOf(error));
        }
    }

    private void describeConfigs(String topic, ObjectNode answer) throws Exception {
        ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        for (ConfigEntry entry : admin().describeConfigs(List.of(resource)).all().get().get(resource).entries()) {
            boolean isSet = entry.source() == ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG;
            answer.putObject(entry.name()).put("value", entry.value()).put("is_set", isSet);
        }
    }

    private void alterConfig(String topic, JsonNode command, String value, AlterConfigOp.OpType type) throws Exception {
        AlterConfigOp change = new AlterConfigOp(new ConfigEntry(command.get("name").asText(), value), type);
        ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        admin().incrementalAlterConfigs(Map.of(resource, List.of(change))).all().get();
    }

    private void authorizedOperations(String topic, String group, ObjectNode answer) throws Exception {
        var topics = admin().describeTopics(List.of(topic), new DescribeTopicsOptions().includeAuthorizedOperations(true));
        answer.set("topic", JSON.valueToTree(topics.allTopicNames().get().get(topic).authorizedOperations()));
        var groupOptions = new DescribeConsumerGroupsOptions().includeAuthorizedOperations(true);
        var groups = admin().describeConsumerGroups(List.of(group), groupOptions);
        answer.set("group", JSON.valueToTree(groups.all().get().get(group).authorizedOperations()));
        var cluster = admin().describeCluster(new DescribeClusterOptions().includeAuthorizedOperations(true));
        answer.set("cluster", JSON.valueToTree(cluster.authorizedOperations().get()));
    }

    private static OffsetSpec specOf(JsonNode at) {
        return switch (at.asText()) {
            case "earliest" -> OffsetSpec.earliest();
            case "latest" -> OffsetSpec.latest();
            default -> OffsetSpec.forTimestamp(at.asLong());
        };
    }

    private static ObjectNode errorOf(Throwable error) {
        String code = error.getClass().getSimpleName();
        return JSON.createObjectNode().put("code", code).put("message", String.valueOf(error.getMessage()));
    }

    /** Bytes are encoded as text, one character per byte. Null stays null. */
    private static byte[] bytesOf(JsonNode text) {
        return text.isNull() ? null : text.asText().getBytes(ISO_8859_1);
    }

    private static String textOf(byte[] bytes) {
        return bytes == null ? null : new String(bytes, ISO_8859_1);
    }
}
