import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;

/**
 * Makes the calls of Kafka's tools and of Kafbat UI, and prints the answers as JSON: a list with one object for each address
 * among the arguments. Each address is that of a new cluster of one broker, whose id is 1.
 */
public final class Answers {
    public static void main(String[] addresses) throws Exception {
        var interviews = new ArrayList<FutureTask<Map<String, Object>>>();
        for (String address : addresses) {
            var interview = new FutureTask<>(() -> ask(address));
            var thread = new Thread(interview);
            thread.setDaemon(true);
            thread.start();
            interviews.add(interview);
        }
        List<Object> answers = new ArrayList<>();
        for (var interview : interviews) {
            answers.add(interview.get());
        }
        System.out.println(new ObjectMapper().writeValueAsString(answers));
    }

    private static Map<String, Object> ask(String address) throws Exception {
        try (var interview = new Interview(address)) {
            new TopicCalls(interview).make();
            new ConfigCalls(interview).make();
            new RecordCalls(interview).make();
            new GroupCalls(interview).make();
            new ClusterCalls(interview).make();
            new SecurityCalls(interview).make();
            return interview.answers;
        }
    }
}
