import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.DescribeClusterOptions;
import org.apache.kafka.clients.admin.FeatureUpdate;
import org.apache.kafka.clients.admin.LogDirDescription;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.UpdateFeaturesOptions;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionReplica;

/**
 * The calls of kafka-cluster, -features, -metadata-quorum, -broker-api-versions, -log-dirs, -reassign-partitions,
 * -leader-election and -transactions, and of a console's pages of brokers.
 */
final class ClusterCalls {
    private static final TopicPartition PARTITION = new TopicPartition("placed", 0);
    private static final TopicPartition UNKNOWN_PARTITION = new TopicPartition("placed", 9);
    private static final TopicPartition UNKNOWN_TOPIC = new TopicPartition("unknown", 0);

    private final Interview interview;
    private final Admin admin;

    ClusterCalls(Interview interview) {
        this.interview = interview;
        admin = interview.admin;
    }

    void make() throws Exception {
        interview.create(PARTITION.topic(), 1, Map.of());
        try (var producer = interview.producer(Map.of())) {
            producer.send(new ProducerRecord<>(PARTITION.topic(), "value")).get();
        }
        cluster();
        logDirectories();
        reassign();
        elect();
        transactions();
    }

    private void cluster() {
        interview.ask("describe cluster", () -> {
            var cluster = admin.describeCluster(new DescribeClusterOptions().includeFencedBrokers(true));
            var broker = cluster.nodes().get().iterator().next();
            return Interview.fields(
                "brokers", cluster.nodes(), "controller", cluster.controller(), "has an id", !cluster.clusterId().get().isEmpty(),
                "rack", broker.rack(), "fenced", broker.isFenced(),
                "is where it was asked", interview.address.equals(broker.host() + ":" + broker.port()));
        });
        interview.ask("authorized operations of the cluster", () ->
            admin.describeCluster(new DescribeClusterOptions().includeAuthorizedOperations(true)).authorizedOperations().get());
        interview.ask("api versions", () -> ApiVersionsCall.make(interview.address));
        interview.ask("features", () -> admin.describeFeatures().featureMetadata().get().finalizedFeatures().keySet());
        interview.ask("update unknown feature", () -> {
            var update = new FeatureUpdate((short) 1, FeatureUpdate.UpgradeType.UPGRADE);
            return admin.updateFeatures(Map.of("no.such", update), new UpdateFeaturesOptions().validateOnly(true)).all();
        });
        interview.ask("describe metadata quorum", () -> admin.describeMetadataQuorum().quorumInfo().get().leaderId());
        interview.ask("unregister unknown broker", () -> admin.unregisterBroker(Interview.UNKNOWN_BROKER).all());
    }

    private void logDirectories() {
        interview.ask("log directories", () -> {
            var shown = new TreeMap<String, Object>();
            directories().forEach((path, directory) -> {
                var replica = directory.replicaInfos().get(PARTITION);
                long total = directory.totalBytes().orElse(0);
                long usable = directory.usableBytes().orElse(0);
                shown.put("directory " + shown.size(), Interview.fields(
                    "is absolute", path.startsWith("/"), "error", directory.error(), "has total bytes", total > 0,
                    "has usable bytes", 0 < usable && usable <= total, "replica has a size", replica.size() > 0,
                    "lag", replica.offsetLag(), "future", replica.isFuture()));
            });
            return shown;
        });
        var replica = new TopicPartitionReplica(PARTITION.topic(), PARTITION.partition(), Interview.BROKER);
        interview.ask("log directory of a replica", () -> {
            var found = admin.describeReplicaLogDirs(List.of(replica)).all().get().get(replica);
            return Interview.fields(
                "is listed", directories().containsKey(found.getCurrentReplicaLogDir()), "future", found.getFutureReplicaLogDir());
        });
        interview.ask("move replica to its own log directory", () ->
            admin.alterReplicaLogDirs(Map.of(replica, directories().keySet().iterator().next())).all());
        interview.ask("move replica to unknown log directory", () -> admin.alterReplicaLogDirs(Map.of(replica, "/no/such")).all());
    }

    private Map<String, LogDirDescription> directories() throws Exception {
        return admin.describeLogDirs(List.of(Interview.BROKER)).allDescriptions().get().get(Interview.BROKER);
    }

    private void reassign() {
        interview.ask("list reassignments", () -> admin.listPartitionReassignments().reassignments());
        interview.ask("list reassignments of unknown topic", () ->
            admin.listPartitionReassignments(Set.of(UNKNOWN_TOPIC)).reassignments());
        reassign("to where it is", PARTITION, List.of(Interview.BROKER));
        reassign("to an unknown broker", PARTITION, List.of(Interview.UNKNOWN_BROKER));
        reassign("twice to one broker", PARTITION, List.of(Interview.BROKER, Interview.BROKER));
        reassign("unknown partition", UNKNOWN_PARTITION, List.of(Interview.BROKER));
        reassign("unknown topic", UNKNOWN_TOPIC, List.of(Interview.BROKER));
        interview.ask("cancel reassignment that is not there", () ->
            admin.alterPartitionReassignments(Map.of(PARTITION, Optional.empty())).all());
    }

    private void reassign(String how, TopicPartition partition, List<Integer> brokers) {
        var target = Optional.of(new NewPartitionReassignment(brokers));
        interview.ask("reassign " + how, () -> admin.alterPartitionReassignments(Map.of(partition, target)).all());
    }

    private void elect() {
        var partitions = Set.of(PARTITION, UNKNOWN_PARTITION, UNKNOWN_TOPIC);
        interview.ask("elect preferred leaders", () -> admin.electLeaders(ElectionType.PREFERRED, partitions).partitions());
        interview.ask("elect all preferred leaders", () -> admin.electLeaders(ElectionType.PREFERRED, null).partitions());
        interview.ask("elect unclean leader", () -> admin.electLeaders(ElectionType.UNCLEAN, Set.of(PARTITION)).partitions());
    }

    private void transactions() {
        interview.ask("transactions: list", () -> admin.listTransactions().all());
        interview.ask("transactions: describe unknown", () -> admin.describeTransactions(List.of("unknown")).all());
        interview.ask("transactions: begin", () -> {
            try (var producer = interview.producer(Map.of("transactional.id", "payer"))) {
                producer.initTransactions();
                return "done";
            }
        });
    }
}
