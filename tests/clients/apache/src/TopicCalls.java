import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.CreatePartitionsOptions;
import org.apache.kafka.clients.admin.CreateTopicsOptions;
import org.apache.kafka.clients.admin.DescribeTopicsOptions;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.TopicDescription;
import org.apache.kafka.common.TopicCollection;
import org.apache.kafka.common.Uuid;

/** The calls of kafka-topics, and of a console's pages of topics. */
final class TopicCalls {
    private static final Uuid UNKNOWN_ID = new Uuid(7, 7);
    private static final List<Integer> HERE = List.of(Interview.BROKER);
    private static final List<Integer> NOWHERE = List.of(Interview.UNKNOWN_BROKER);

    private final Interview interview;
    private final Admin admin;

    TopicCalls(Interview interview) {
        this.interview = interview;
        admin = interview.admin;
    }

    void make() throws Exception {
        interview.create("orders", 2, Map.of());
        create();
        describe();
        addPartitions();
        delete();
    }

    private void create() throws Exception {
        create("with defaults", new NewTopic("plain", Optional.empty(), Optional.empty()));
        create("with an assignment", new NewTopic("assigned", Map.of(0, HERE, 1, HERE)));
        create("with a dot", topic("a.b"));
        interview.settle();
        create("that collides with a dot", topic("a_b"));
        create("that exists", topic("orders"));
        create("with a blank in its name", topic("two words"));
        create("with an empty name", topic(""));
        create("named ..", topic(".."));
        create("with a name of 250 letters", topic("n".repeat(250)));
        create("without partitions", new NewTopic("no-partitions", 0, (short) 1));
        create("without replicas", new NewTopic("no-replicas", 1, (short) 0));
        create("with more replicas than brokers", new NewTopic("many-replicas", 1, (short) 3));
        create("on an unknown broker", new NewTopic("elsewhere", Map.of(0, NOWHERE)));
        create("twice on one broker", new NewTopic("twice", Map.of(0, List.of(Interview.BROKER, Interview.BROKER))));
        create("with a gap in its assignment", new NewTopic("gap", Map.of(0, HERE, 2, HERE)));
        create("with an unknown config", topic("unknown-config").configs(Map.of("no.such", "1")));
        create("with a bad config", topic("bad-config").configs(Map.of("retention.ms", "soon")));
        interview.ask("create topic, validate only", () -> {
            var topic = topic("validated").configs(Map.of("retention.ms", "5000"));
            var result = admin.createTopics(List.of(topic), new CreateTopicsOptions().validateOnly(true));
            var retention = result.config("validated").get().get("retention.ms");
            return Interview.fields(
                "partitions", result.numPartitions("validated"), "retention", retention.value(), "source", retention.source());
        });
        interview.settle();
    }

    private void create(String how, NewTopic topic) {
        interview.ask("create topic " + how, () -> {
            var result = admin.createTopics(List.of(topic));
            return Interview.fields(
                "partitions", result.numPartitions(topic.name()).get(),
                "replicas", result.replicationFactor(topic.name()).get(),
                "has an id", !result.topicId(topic.name()).get().equals(Uuid.ZERO_UUID));
        });
    }

    private void describe() throws Exception {
        Uuid id = id("orders");
        // Whether a_b was created is an answer already.
        interview.ask("list topics", () -> admin.listTopics().names().get().stream().filter(name -> !name.equals("a_b")).toList());
        interview.ask("list topics, same id", () -> admin.listTopics().namesToListings().get().get("orders").topicId().equals(id));
        interview.ask("describe topic", () -> describe("orders", new DescribeTopicsOptions()));
        interview.ask("describe topic in pages", () ->
            describe("orders", new DescribeTopicsOptions().partitionSizeLimitPerResponse(1)));
        interview.ask("authorized operations of a topic", () -> {
            var options = new DescribeTopicsOptions().includeAuthorizedOperations(true);
            return admin.describeTopics(List.of("orders"), options).allTopicNames().get().get("orders").authorizedOperations();
        });
        interview.ask("describe unknown topic", () -> describe("unknown", new DescribeTopicsOptions()));
        interview.ask("describe topic with a blank in its name", () -> describe("two words", new DescribeTopicsOptions()));
        interview.ask("describe topic by id", () -> describe(id));
        interview.ask("describe topic by unknown id", () -> describe(UNKNOWN_ID));
    }

    private void addPartitions() throws Exception {
        addPartitions("", "plain", NewPartitions.increaseTo(2));
        addPartitions(" with an assignment", "plain", NewPartitions.increaseTo(3, List.of(HERE)));
        interview.settle();
        addPartitions(", as many as there are", "plain", NewPartitions.increaseTo(3));
        addPartitions(", fewer than there are", "plain", NewPartitions.increaseTo(1));
        addPartitions(" on an unknown broker", "plain", NewPartitions.increaseTo(4, List.of(NOWHERE)));
        addPartitions(" with too short an assignment", "plain", NewPartitions.increaseTo(5, List.of(HERE)));
        addPartitions(" to an unknown topic", "unknown", NewPartitions.increaseTo(2));
        interview.ask("add partitions, validate only", () -> {
            var options = new CreatePartitionsOptions().validateOnly(true);
            return admin.createPartitions(Map.of("plain", NewPartitions.increaseTo(9)), options).all();
        });
        interview.settle();
        interview.ask("partitions after adding", () -> description("plain").partitions().size());
    }

    private void addPartitions(String how, String topic, NewPartitions partitions) {
        interview.ask("add partitions" + how, () -> admin.createPartitions(Map.of(topic, partitions)).all());
    }

    private void delete() throws Exception {
        Uuid deleted = id("plain");
        interview.ask("delete topic", () -> admin.deleteTopics(List.of("plain")).all());
        interview.ask("delete topic by id", () -> admin.deleteTopics(TopicCollection.ofTopicIds(List.of(id("assigned")))).all());
        interview.ask("delete unknown topic", () -> admin.deleteTopics(List.of("unknown")).all());
        interview.ask("delete topic by unknown id", () ->
            admin.deleteTopics(TopicCollection.ofTopicIds(List.of(UNKNOWN_ID))).all());
        interview.settle();
        interview.ask("describe deleted topic", () -> description("assigned").name());
        interview.create("plain", 1, Map.of());
        interview.ask("a topic created again has a new id", () -> !id("plain").equals(deleted));
        interview.ask("describe topic by its former id", () -> describe(deleted));
    }

    private static NewTopic topic(String name) {
        return new NewTopic(name, 1, (short) 1);
    }

    private Uuid id(String topic) throws Exception {
        return description(topic).topicId();
    }

    private TopicDescription description(String topic) throws Exception {
        return admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic);
    }

    private Object describe(String topic, DescribeTopicsOptions options) throws Exception {
        return shown(admin.describeTopics(List.of(topic), options).allTopicNames().get().get(topic));
    }

    private Object describe(Uuid id) throws Exception {
        return shown(admin.describeTopics(TopicCollection.ofTopicIds(List.of(id))).allTopicIds().get().get(id));
    }

    private static Object shown(TopicDescription topic) {
        var shown = Interview.fields("name", topic.name(), "internal", topic.isInternal());
        for (var partition : topic.partitions()) {
            shown.put("partition " + partition.partition(), Interview.fields(
                "leader", partition.leader(), "replicas", partition.replicas(), "in sync", partition.isr(),
                "eligible", partition.elr(), "last eligible", partition.lastKnownElr()));
        }
        return shown;
    }
}
