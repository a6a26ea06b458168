import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ScramCredentialInfo;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.clients.admin.UserScramCredentialAlteration;
import org.apache.kafka.clients.admin.UserScramCredentialDeletion;
import org.apache.kafka.clients.admin.UserScramCredentialUpsertion;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AccessControlEntryFilter;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.quota.ClientQuotaFilter;
import org.apache.kafka.common.quota.ClientQuotaFilterComponent;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourcePatternFilter;
import org.apache.kafka.common.resource.ResourceType;

/** The calls of kafka-acls, of kafka-delegation-tokens, and of kafka-configs for users and quotas. */
final class SecurityCalls {
    private static final String BYTE_RATE = "producer_byte_rate";

    private final Interview interview;
    private final Admin admin;

    SecurityCalls(Interview interview) {
        this.interview = interview;
        admin = interview.admin;
    }

    void make() throws Exception {
        acls();
        credentials();
        quotas();
        interview.ask("describe delegation tokens", () -> admin.describeDelegationToken().delegationTokens());
    }

    private void acls() throws Exception {
        interview.ask("acls: describe none", () -> admin.describeAcls(AclBindingFilter.ANY).values());
        createAcl("literal", "User:ada", ResourceType.TOPIC, "orders", PatternType.LITERAL);
        createAcl("again", "User:ada", ResourceType.TOPIC, "orders", PatternType.LITERAL);
        createAcl("prefixed", "User:ada", ResourceType.TOPIC, "ord", PatternType.PREFIXED);
        createAcl("wildcard", "User:*", ResourceType.TOPIC, "*", PatternType.LITERAL);
        createAcl("for a role", "Role:readers", ResourceType.GROUP, "orders", PatternType.LITERAL);
        createAcl("without a name", "User:ada", ResourceType.TOPIC, "", PatternType.LITERAL);
        createAcl("for another cluster", "User:ada", ResourceType.CLUSTER, "other", PatternType.LITERAL);
        createAcl("for a principal without a type", "ada", ResourceType.TOPIC, "orders", PatternType.LITERAL);
        interview.settle();
        for (var type : List.of(PatternType.LITERAL, PatternType.PREFIXED, PatternType.ANY, PatternType.MATCH)) {
            interview.ask("acls: describe " + type, () -> admin.describeAcls(ofOrders(type)).values());
        }
        interview.ask("acls: delete matching", () -> admin.deleteAcls(List.of(ofOrders(PatternType.MATCH))).all());
        interview.ask("acls: delete none", () -> admin.deleteAcls(List.of(ofOrders(PatternType.MATCH))).all());
        interview.settle();
        interview.ask("acls: describe the rest", () -> admin.describeAcls(AclBindingFilter.ANY).values());
        createAcl("for another type of principal", "Group:staff", ResourceType.TOPIC, "orders", PatternType.LITERAL);
    }

    private void createAcl(String how, String principal, ResourceType resource, String name, PatternType type) {
        var entry = new AccessControlEntry(principal, "*", AclOperation.READ, AclPermissionType.ALLOW);
        var acl = new AclBinding(new ResourcePattern(resource, name, type), entry);
        interview.ask("acls: create " + how, () -> admin.createAcls(List.of(acl)).all());
    }

    private static AclBindingFilter ofOrders(PatternType type) {
        return new AclBindingFilter(new ResourcePatternFilter(ResourceType.TOPIC, "orders", type), AccessControlEntryFilter.ANY);
    }

    private void credentials() throws Exception {
        interview.ask("credentials: describe none", () -> admin.describeUserScramCredentials().all());
        alterCredential("set", upsertion("ada", 8192));
        alterCredential("set with few iterations", upsertion("bob", 100));
        alterCredential("set with many iterations", upsertion("bob", 100_000));
        alterCredential("delete another mechanism", new UserScramCredentialDeletion("ada", ScramMechanism.SCRAM_SHA_512));
        alterCredential("delete unknown user", new UserScramCredentialDeletion("bob", ScramMechanism.SCRAM_SHA_256));
        interview.settle();
        interview.ask("credentials: describe", () -> admin.describeUserScramCredentials().all());
        interview.ask("credentials: describe unknown user", () ->
            admin.describeUserScramCredentials(List.of("bob")).description("bob"));
        alterCredential("delete", new UserScramCredentialDeletion("ada", ScramMechanism.SCRAM_SHA_256));
        interview.settle();
        interview.ask("credentials: describe the rest", () -> admin.describeUserScramCredentials().all());
    }

    private static UserScramCredentialUpsertion upsertion(String user, int iterations) {
        return new UserScramCredentialUpsertion(user, new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, iterations), "secret");
    }

    private void alterCredential(String how, UserScramCredentialAlteration change) {
        interview.ask("credentials: " + how, () -> admin.alterUserScramCredentials(List.of(change)).all());
    }

    private void quotas() throws Exception {
        var greedy = Map.of(ClientQuotaEntity.CLIENT_ID, "greedy");
        var defaultUser = new HashMap<String, String>();
        defaultUser.put(ClientQuotaEntity.USER, null);
        interview.ask("quotas: describe none", () -> admin.describeClientQuotas(ClientQuotaFilter.all()).entities());
        setQuota("of a client id", greedy, BYTE_RATE, 1e6);
        setQuota("of each user", defaultUser, BYTE_RATE, 1e9);
        setQuota("of both", Map.of(ClientQuotaEntity.USER, "ada", ClientQuotaEntity.CLIENT_ID, "greedy"), BYTE_RATE, 2e6);
        setQuota("that is negative", greedy, BYTE_RATE, -1.0);
        setQuota("that is unknown", greedy, "no_such_rate", 1.0);
        interview.settle();
        var ofGreedy = List.of(ClientQuotaFilterComponent.ofEntity(ClientQuotaEntity.CLIENT_ID, "greedy"));
        interview.ask("quotas: describe", () -> admin.describeClientQuotas(ClientQuotaFilter.contains(ofGreedy)).entities());
        interview.ask("quotas: describe strictly", () ->
            admin.describeClientQuotas(ClientQuotaFilter.containsOnly(ofGreedy)).entities());
        setQuota("to none", greedy, BYTE_RATE, null);
        interview.settle();
        interview.ask("quotas: describe the rest", () -> admin.describeClientQuotas(ClientQuotaFilter.all()).entities());
        setQuota("of an address", Map.of(ClientQuotaEntity.IP, "127.0.0.2"), "connection_creation_rate", 100.0);
    }

    private void setQuota(String how, Map<String, String> entity, String key, Double rate) {
        var change = new ClientQuotaAlteration(new ClientQuotaEntity(entity), List.of(new ClientQuotaAlteration.Op(key, rate)));
        interview.ask("quotas: set one " + how, () -> admin.alterClientQuotas(List.of(change)).all());
    }
}
