import java.io.Serializable;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.Collection;
import java.util.Map;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.connector.sink2.Committer;
import org.apache.flink.api.connector.sink2.Sink;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Copies the topic `input` to `output` exactly once, with Flink in this JVM. The arguments are the brokers, the naming strategy for
 * transactions, the directory for checkpoints, and optionally a checkpoint to resume from.
 *
 * <p>After a line on standard input, the JVM halts between its next checkpoint and that checkpoint's commit.
 */
public final class FlinkCopy {
    private static final int HALTED = 42;

    @SuppressWarnings("unchecked")
    public static void main(String[] arguments) throws Exception {
        var settings = Configuration.fromMap(Map.of(
            "parallelism.default", "2",
            "execution.checkpointing.interval", "500 ms",
            "execution.checkpointing.dir", "file://" + arguments[2],
            "execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION",
            "jobmanager.bind-host", "127.0.0.1",
            "taskmanager.bind-host", "127.0.0.1",
            "rest.bind-address", "127.0.0.1"));
        if (arguments.length > 3) {
            settings.setString("execution.state-recovery.path", "file://" + arguments[3]);
        }
        var source = KafkaSource.<String>builder()
            .setBootstrapServers(arguments[0])
            .setTopics("input")
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
        var records = KafkaRecordSerializationSchema.<String>builder()
            .setTopic("output")
            .setKeySerializationSchema((String line) -> line.split(" ")[0].getBytes())
            .setValueSerializationSchema(new SimpleStringSchema())
            .build();
        var sink = KafkaSink.<String>builder()
            .setBootstrapServers(arguments[0])
            .setRecordSerializer(records)
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix("copy")
            .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(arguments[1]))
            .build();
        var flink = StreamExecutionEnvironment.createLocalEnvironment(settings);
        flink.fromSource(source, WatermarkStrategy.noWatermarks(), "input")
            .sinkTo((Sink<String>) halting(sink, KafkaSink.class.getInterfaces()));
        flink.execute();
    }

    private static Object halting(Object target, Class<?>... interfaces) {
        return Proxy.newProxyInstance(FlinkCopy.class.getClassLoader(), interfaces, new Halting(target));
    }

    /** Forwards the calls of the sink and of its committers. Flink has no hook that is sure to run before a commit. */
    private record Halting(Object target) implements InvocationHandler, Serializable {
        @Override
        public Object invoke(Object proxy, Method method, Object[] arguments) throws Exception {
            if (method.getName().equals("commit") && !((Collection<?>) arguments[0]).isEmpty() && System.in.available() > 0) {
                Runtime.getRuntime().halt(HALTED);
            }
            Object result = method.invoke(target, arguments);
            return result instanceof Committer ? halting(result, Committer.class) : result;
        }
    }
}
