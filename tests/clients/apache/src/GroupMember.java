import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;

/** A consumer that polls on a thread of its own until it is closed. */
final class GroupMember implements AutoCloseable {
    private final FutureTask<Void> polling;
    private volatile boolean isClosed;
    private volatile int partitions;

    /** `protocol` is `classic` or `consumer`, and also the client's id. */
    GroupMember(Interview interview, String group, String protocol, String topic) {
        var settings = new HashMap<String, Object>(Map.of(
            "group.id", group, "group.protocol", protocol, "client.id", protocol, "enable.auto.commit", false,
            "fetch.max.wait.ms", 50));
        if (protocol.equals("classic")) {
            settings.put("heartbeat.interval.ms", 200);
        }
        polling = new FutureTask<>(() -> {
            try (var consumer = interview.consumer(settings)) {
                consumer.subscribe(List.of(topic));
                while (!isClosed) {
                    consumer.poll(Duration.ofMillis(50));
                    partitions = consumer.assignment().size();
                }
            }
            return null;
        });
        var thread = new Thread(polling);
        thread.setDaemon(true);
        thread.start();
    }

    /** The number of assigned partitions. Rethrows any failure of the polling thread. */
    int partitions() throws ExecutionException, InterruptedException {
        if (polling.isDone()) {
            polling.get();
        }
        return partitions;
    }

    @Override
    public void close() throws ExecutionException, InterruptedException {
        isClosed = true;
        polling.get();
    }
}
