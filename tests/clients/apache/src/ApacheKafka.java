import kafka.tools.StorageTool;

/** Formats a data directory and runs Apache Kafka on it, in one JVM. The argument is the path of its settings. */
public final class ApacheKafka {
    /** Any will do: 16 bytes in URL-safe base64. */
    private static final String CLUSTER_ID = "U3RyYW5kbGluZVRlc3RzIQ";

    public static void main(String[] arguments) {
        String[] format = {"format", "--standalone", "--cluster-id", CLUSTER_ID, "--config", arguments[0]};
        if (StorageTool.execute(format, System.out) != 0) {
            throw new IllegalStateException("the data directory was not formatted");
        }
        kafka.Kafka.main(arguments);
    }
}
