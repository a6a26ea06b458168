import static org.apache.kafka.clients.admin.AlterConfigOp.OpType.APPEND;
import static org.apache.kafka.clients.admin.AlterConfigOp.OpType.DELETE;
import static org.apache.kafka.clients.admin.AlterConfigOp.OpType.SET;
import static org.apache.kafka.clients.admin.AlterConfigOp.OpType.SUBTRACT;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.Predicate;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.AlterConfigsOptions;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.DescribeConfigsOptions;
import org.apache.kafka.clients.admin.ListConfigResourcesOptions;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.config.ConfigResource.Type;

/** The calls of kafka-configs, the throttles of kafka-reassign-partitions, and a console's pages of settings. */
final class ConfigCalls {
    private static final ConfigResource TOPIC = new ConfigResource(Type.TOPIC, "configured");
    private static final ConfigResource BROKER = new ConfigResource(Type.BROKER, Integer.toString(Interview.BROKER));
    private static final ConfigResource ALL_BROKERS = new ConfigResource(Type.BROKER, "");
    private static final ConfigResource GROUP = new ConfigResource(Type.GROUP, "configured");
    private static final String LEADER_RATE = "leader.replication.throttled.rate";
    private static final String FOLLOWER_RATE = "follower.replication.throttled.rate";
    /** The configs of a broker whose values tools and consoles act on. */
    private static final Set<String> READ_BY_TOOLS = Set.of(
        "auto.create.topics.enable", "broker.id", "compression.type", "default.replication.factor", "delete.topic.enable",
        "log.cleanup.policy", "log.retention.bytes", "log.segment.bytes", "message.max.bytes", "min.insync.replicas",
        "num.partitions", "offsets.retention.minutes", "socket.request.max.bytes");

    private final Interview interview;
    private final Admin admin;

    ConfigCalls(Interview interview) {
        this.interview = interview;
        admin = interview.admin;
    }

    void make() throws Exception {
        interview.create(TOPIC.name(), 1, Map.of());
        ofTopics();
        wrongOfTopics();
        ofBrokers();
        ofOthers();
    }

    private void ofTopics() throws Exception {
        interview.ask("topic configs", () -> describe(TOPIC, config -> true, config -> Interview.fields(
            "value", config.value(), "type", config.type(), "is set", isSet(config), "read only", config.isReadOnly())));
        alter("set topic config", TOPIC, SET, "retention.ms", "60000");
        alter("append to topic config", TOPIC, APPEND, "cleanup.policy", "compact");
        alter("throttle leaders of a topic", TOPIC, SET, "leader.replication.throttled.replicas", "0:1");
        alter("throttle followers of a topic", TOPIC, SET, "follower.replication.throttled.replicas", "*");
        alter("set min.insync.replicas", TOPIC, SET, "min.insync.replicas", "1");
        interview.ask("set topic config, validate only", () -> {
            var change = new AlterConfigOp(new ConfigEntry("retention.bytes", "5000000"), SET);
            return admin.incrementalAlterConfigs(Map.of(TOPIC, List.of(change)), new AlterConfigsOptions().validateOnly(true)).all();
        });
        showWhatIsSet("topic configs that are set", TOPIC);
        alter("subtract from topic config", TOPIC, SUBTRACT, "cleanup.policy", "delete");
        alter("delete topic config", TOPIC, DELETE, "retention.ms", null);
        alter("delete topic config that is not set", TOPIC, DELETE, "segment.ms", null);
        showWhatIsSet("topic configs that are left", TOPIC);
    }

    private void wrongOfTopics() {
        var unknown = new ConfigResource(Type.TOPIC, "unknown");
        interview.ask("configs of unknown topic", () -> admin.describeConfigs(List.of(unknown)).all());
        alter("set config of unknown topic", unknown, SET, "retention.ms", "1000");
        alter("set unknown topic config", TOPIC, SET, "no.such", "1");
        alter("delete unknown topic config", TOPIC, DELETE, "no.such", null);
        alter("set topic config to null", TOPIC, SET, "retention.ms", null);
        alter("append to a number", TOPIC, APPEND, "retention.ms", "1");
        interview.ask("set topic config twice", () -> {
            var change = new AlterConfigOp(new ConfigEntry("retention.ms", "1000"), SET);
            return admin.incrementalAlterConfigs(Map.of(TOPIC, List.of(change, change))).all();
        });
        for (String setting : List.of(
            "retention.ms=soon", "retention.ms=-2", "retention.ms=", "retention.ms=7d", "segment.bytes=10", "cleanup.policy=shred",
            "compression.type=zip", "compression.type=zstd", "min.insync.replicas=0", "min.insync.replicas=2",
            "min.cleanable.dirty.ratio=2", "max.message.bytes=-1", "message.timestamp.type=Never", "preallocate=perhaps",
            "unclean.leader.election.enable=true", "remote.storage.enable=true", "leader.replication.throttled.replicas=some")) {
            String[] parts = setting.split("=", -1);
            alter("set " + setting, TOPIC, SET, parts[0], parts[1]);
        }
    }

    private void ofBrokers() throws Exception {
        interview.ask("broker configs", () ->
            describe(BROKER, config -> READ_BY_TOOLS.contains(config.name()), ConfigEntry::value));
        interview.ask("types of broker configs", () -> describe(BROKER, config -> true, ConfigEntry::type));
        alter("clear throttle that is not set", BROKER, DELETE, LEADER_RATE, null);
        alter("throttle leaders", BROKER, SET, LEADER_RATE, "5000000");
        alter("throttle followers", BROKER, SET, FOLLOWER_RATE, "6000000");
        alter("throttle with a word", BROKER, SET, LEADER_RATE, "slowly");
        alter("throttle below zero", BROKER, SET, LEADER_RATE, "-5");
        showWhatIsSet("broker configs while throttled", BROKER);
        alter("clear throttle of leaders", BROKER, DELETE, LEADER_RATE, null);
        alter("clear throttle of followers", BROKER, DELETE, FOLLOWER_RATE, null);
        alter("clear throttle of log directories", BROKER, DELETE, "replica.alter.log.dirs.io.max.bytes.per.second", null);
        showWhatIsSet("broker configs after throttling", BROKER);
        alter("throttle all brokers", ALL_BROKERS, SET, LEADER_RATE, "7000000");
        showWhatIsSet("broker defaults while throttled", ALL_BROKERS);
        alter("clear throttle of all brokers", ALL_BROKERS, DELETE, LEADER_RATE, null);
        showWhatIsSet("broker defaults after throttling", ALL_BROKERS);
        alter("set read-only broker config", BROKER, SET, "auto.create.topics.enable", "false");
        alter("set log.retention.ms of a broker", BROKER, SET, "log.retention.ms", "604800000");
        alter("set log.retention.ms of all brokers", ALL_BROKERS, SET, "log.retention.ms", "604800000");
    }

    private void ofOthers() {
        interview.ask("group configs", () -> !describe(GROUP, config -> true, ConfigEntry::value).isEmpty());
        alter("set group config", GROUP, SET, "consumer.session.timeout.ms", "50000");
        alter("set share group config", GROUP, SET, "share.auto.offset.reset", "earliest");
        alter("set share group config out of bounds", GROUP, SET, "share.record.lock.duration.ms", "1000");
        var loggers = new ConfigResource(Type.BROKER_LOGGER, BROKER.name());
        interview.ask("broker loggers", () -> admin.describeConfigs(List.of(loggers)).all().get().size());
        interview.ask("list config resources", () ->
            admin.listConfigResources(Set.of(Type.TOPIC), new ListConfigResourcesOptions()).all().get().contains(TOPIC));
        interview.ask("list client metrics", () ->
            admin.listConfigResources(Set.of(Type.CLIENT_METRICS), new ListConfigResourcesOptions()).all());
    }

    private void alter(String name, ConfigResource resource, AlterConfigOp.OpType operation, String config, String value) {
        var change = new AlterConfigOp(new ConfigEntry(config, value), operation);
        interview.ask(name, () -> admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all());
    }

    /** As `kafka-configs --describe` does. */
    private void showWhatIsSet(String name, ConfigResource resource) throws Exception {
        interview.settle();
        // Kafka's controller sets a default for min.insync.replicas by itself (KIP-966).
        Predicate<ConfigEntry> isWanted =
            config -> isSet(config) && (resource.type() == Type.TOPIC || !config.name().equals("min.insync.replicas"));
        interview.ask(name, () -> describe(resource, isWanted, config -> Interview.fields(
            "value", config.value(), "source", config.source(),
            "first synonym", config.synonyms().stream().findFirst()
                .map(one -> one.source() + ":" + one.name() + "=" + one.value()))));
    }

    private static boolean isSet(ConfigEntry config) {
        return config.source().name().startsWith("DYNAMIC");
    }

    private Map<String, Object> describe(ConfigResource resource, Predicate<ConfigEntry> isWanted, Function<ConfigEntry, Object> show)
        throws Exception {
        var options = new DescribeConfigsOptions().includeSynonyms(true).includeDocumentation(true);
        var shown = new TreeMap<String, Object>();
        for (var config : admin.describeConfigs(List.of(resource), options).all().get().get(resource).entries()) {
            if (isWanted.test(config)) {
                shown.put(config.name(), show.apply(config));
            }
        }
        return shown;
    }
}
