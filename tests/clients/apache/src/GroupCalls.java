import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.admin.DescribeConsumerGroupsOptions;
import org.apache.kafka.clients.admin.ListConsumerGroupOffsetsSpec;
import org.apache.kafka.clients.admin.ListGroupsOptions;
import org.apache.kafka.clients.admin.ListTopicsOptions;
import org.apache.kafka.clients.admin.MemberToRemove;
import org.apache.kafka.clients.admin.RemoveMembersFromConsumerGroupOptions;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.TopicPartition;

/** The calls of kafka-consumer-groups and kafka-groups, and of a console's pages of consumers. */
final class GroupCalls {
    private static final String TOPIC = "consumed";
    private static final TopicPartition FIRST = new TopicPartition(TOPIC, 0);
    private static final TopicPartition SECOND = new TopicPartition(TOPIC, 1);
    private static final TopicPartition NOT_SUBSCRIBED = new TopicPartition("not-consumed", 0);

    private final Interview interview;
    private final Admin admin;

    GroupCalls(Interview interview) {
        this.interview = interview;
        admin = interview.admin;
    }

    void make() throws Exception {
        interview.create(TOPIC, 2, Map.of());
        interview.create(NOT_SUBSCRIBED.topic(), 1, Map.of());
        withoutMembers();
        unknown();
        withMember("classic");
        withMember("consumer");
        interview.ask("mixed group", this::mixed);
        interview.ask("internal topics", () ->
            admin.listTopics(new ListTopicsOptions().listInternal(true)).listings().get().stream()
            .filter(topic -> topic.isInternal()).map(topic -> topic.name()).toList());
        interview.ask("list share groups", () -> admin.listGroups(ListGroupsOptions.forShareGroups()).all());
        interview.ask("list streams groups", () -> admin.listGroups(ListGroupsOptions.forStreamsGroups()).all());
        interview.ask("describe share group", () -> admin.describeShareGroups(List.of("unknown")).all());
        interview.ask("describe streams group", () -> admin.describeStreamsGroups(List.of("unknown")).all());
    }

    private void withoutMembers() {
        String group = "simple";
        interview.ask("commit without members", () -> commit(group, FIRST, new OffsetAndMetadata(3, "note")));
        interview.ask("commit beyond the end", () -> commit(group, SECOND, new OffsetAndMetadata(99)));
        interview.ask("commit with a long note", () -> commit(group, FIRST, new OffsetAndMetadata(4, "n".repeat(5000))));
        interview.ask("offsets of a group", () -> offsets(group));
        interview.ask("offsets of two groups, by partition", () -> {
            var spec = new ListConsumerGroupOffsetsSpec()
                .topicPartitions(List.of(FIRST, NOT_SUBSCRIBED, new TopicPartition("unknown", 0)));
            return admin.listConsumerGroupOffsets(Map.of(group, spec, "unknown", spec)).all();
        });
        interview.ask("describe group without members", () -> describe(group));
        interview.ask("list group without members", () -> list(group, new ListGroupsOptions()));
        interview.ask("authorized operations of a group", () -> {
            var options = new DescribeConsumerGroupsOptions().includeAuthorizedOperations(true);
            return admin.describeConsumerGroups(List.of(group), options).all().get().get(group).authorizedOperations();
        });
        interview.ask("delete offset", () -> deleteOffset(group, SECOND));
        interview.ask("delete offset that is not there", () -> deleteOffset(group, NOT_SUBSCRIBED));
        interview.ask("delete offset of unknown topic", () -> deleteOffset(group, new TopicPartition("unknown", 0)));
        interview.ask("offsets that are left", () -> offsets(group));
        interview.ask("delete group", () -> admin.deleteConsumerGroups(List.of(group)).all());
        interview.ask("offsets of a deleted group", () -> offsets(group));
    }

    private void unknown() {
        interview.ask("describe unknown group", () -> describe("unknown"));
        interview.ask("describe unknown classic group", () -> admin.describeClassicGroups(List.of("unknown")).all());
        interview.ask("offsets of unknown group", () -> offsets("unknown"));
        interview.ask("delete unknown group", () -> admin.deleteConsumerGroups(List.of("unknown")).all());
        interview.ask("delete offset of unknown group", () -> deleteOffset("unknown", FIRST));
    }

    /** The group is named as its protocol. */
    private void withMember(String group) throws Exception {
        String prefix = group + " group: ";
        try (var member = new GroupMember(interview, group, group, TOPIC)) {
            Interview.await(prefix + "stable", () ->
                member.partitions() == 2 && description(group).groupState() == GroupState.STABLE);
            interview.ask(prefix + "describe", () -> describe(group));
            interview.ask(prefix + "describe as classic", () -> {
                var found = admin.describeClassicGroups(List.of(group)).all().get().get(group);
                return found.protocol() + " " + found.protocolData() + " " + found.state();
            });
            interview.ask(prefix + "list", () -> list(group, new ListGroupsOptions()));
            interview.ask(prefix + "list the stable", () ->
                list(group, new ListGroupsOptions().inGroupStates(Set.of(GroupState.STABLE))));
            interview.ask(prefix + "list the empty", () ->
                list(group, new ListGroupsOptions().inGroupStates(Set.of(GroupState.EMPTY))));
            interview.ask(prefix + "list the classic", () ->
                list(group, new ListGroupsOptions().withTypes(Set.of(GroupType.CLASSIC))));
            interview.ask(prefix + "reset offset", () -> commit(group, FIRST, new OffsetAndMetadata(0)));
            interview.ask(prefix + "delete offset", () -> deleteOffset(group, FIRST));
            interview.ask(prefix + "delete offset of another topic", () -> deleteOffset(group, NOT_SUBSCRIBED));
            interview.ask(prefix + "delete", () -> admin.deleteConsumerGroups(List.of(group)).all());
            interview.ask(prefix + "remove unknown member", () -> {
                var options = new RemoveMembersFromConsumerGroupOptions(List.of(new MemberToRemove("unknown")));
                return admin.removeMembersFromConsumerGroup(group, options).all();
            });
        }
        Interview.await(prefix + "empty", () ->
            list(group, new ListGroupsOptions().inGroupStates(Set.of(GroupState.STABLE))).isEmpty());
        interview.ask(prefix + "describe when empty", () -> describe(group));
        interview.ask(prefix + "reset offset when empty", () -> commit(group, FIRST, new OffsetAndMetadata(0)));
        interview.ask(prefix + "describe after a reset", () -> describe(group));
        interview.ask(prefix + "list when empty", () -> list(group, new ListGroupsOptions()));
        interview.ask(prefix + "delete when empty", () -> admin.deleteConsumerGroups(List.of(group)).all());
    }

    /** A member of the new protocol joins a classic group that works (KIP-848). */
    private Object mixed() throws Exception {
        String group = "mixed";
        try (var old = new GroupMember(interview, group, "classic", TOPIC)) {
            Interview.await("the classic member has all", () -> old.partitions() == 2);
            try (var upgraded = new GroupMember(interview, group, "consumer", TOPIC)) {
                Interview.await("both have a partition", () ->
                    upgraded.partitions() == 1 && old.partitions() == 1 && description(group).groupState() == GroupState.STABLE);
                return describe(group);
            }
        }
    }

    private Object commit(String group, TopicPartition partition, OffsetAndMetadata offset) {
        return admin.alterConsumerGroupOffsets(group, Map.of(partition, offset)).partitionResult(partition);
    }

    private Object deleteOffset(String group, TopicPartition partition) {
        return admin.deleteConsumerGroupOffsets(group, Set.of(partition)).partitionResult(partition);
    }

    private Object offsets(String group) {
        return admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata();
    }

    private List<String> list(String group, ListGroupsOptions options) throws Exception {
        return admin.listGroups(options).all().get().stream()
            .filter(found -> found.groupId().equals(group))
            .map(found -> found.type().orElse(null) + " '" + found.protocol() + "' " + found.groupState().orElse(null))
            .toList();
    }

    private ConsumerGroupDescription description(String group) throws Exception {
        return admin.describeConsumerGroups(List.of(group)).all().get().get(group);
    }

    private Object describe(String name) throws Exception {
        var group = description(name);
        var members = new TreeMap<String, Object>();
        for (var member : group.members()) {
            members.put(member.clientId(), Interview.fields(
                "host", member.host(), "instance", member.groupInstanceId(), "upgraded", member.upgraded(),
                "partitions", member.assignment().topicPartitions().size(), "has an epoch", member.memberEpoch().isPresent(),
                "target", member.targetAssignment().map(target -> target.topicPartitions().size())));
        }
        return Interview.fields(
            "type", group.type(), "state", group.groupState(), "simple", group.isSimpleConsumerGroup(), "members", members,
            "assignor", group.partitionAssignor(), "coordinator", group.coordinator(),
            "has an epoch", group.groupEpoch().isPresent());
    }
}
