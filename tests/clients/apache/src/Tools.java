import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.common.utils.internals.Exit;
import org.slf4j.LoggerFactory;

/** Runs the main classes of Kafka's tools in turn, in one JVM. Reads a `Command` and prints an `Outcome`, each a line of JSON. */
public final class Tools {
    public record Command(String main, String[] arguments, String input) {}

    /** `output` holds standard output and standard error. */
    public record Outcome(int status, String output) {}

    /** Unwinds a tool that would end the JVM. */
    private static final class Exited extends Error {}

    public static void main(String[] arguments) throws Exception {
        // The clients' log stays on this JVM's standard error, apart from what the tools print.
        System.setProperty("org.slf4j.simpleLogger.cacheOutputStream", "true");
        LoggerFactory.getLogger(Tools.class);
        var json = new ObjectMapper();
        var commands = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        PrintStream outcomes = System.out;
        PrintStream log = System.err;
        for (String line = commands.readLine(); line != null; line = commands.readLine()) {
            Outcome outcome = run(json.readValue(line, Command.class));
            System.setOut(log);
            System.setErr(log);
            outcomes.println(json.writeValueAsString(outcome));
        }
    }

    private static Outcome run(Command command) throws ReflectiveOperationException {
        var output = new ByteArrayOutputStream();
        var printed = new PrintStream(output, true, StandardCharsets.UTF_8);
        System.setIn(new ByteArrayInputStream(command.input().getBytes(StandardCharsets.UTF_8)));
        System.setOut(printed);
        System.setErr(printed);
        // A tool that catches `Exited` prints it and exits again: the first exit counts.
        List<Integer> statuses = new ArrayList<>();
        List<Runnable> hooks = new ArrayList<>();
        Exit.Procedure exit = (status, message) -> {
            statuses.add(status);
            if (message != null) {
                printed.println(message);
            }
            printed.close();
            throw new Exited();
        };
        Exit.setExitProcedure(exit);
        Exit.setHaltProcedure(exit);
        Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
        try {
            Class.forName(command.main()).getMethod("main", String[].class).invoke(null, (Object) command.arguments());
        } catch (InvocationTargetException thrown) {
            if (!(thrown.getCause() instanceof Exited)) {
                thrown.getCause().printStackTrace(printed);
                statuses.add(1);
            }
        }
        hooks.forEach(Runnable::run);
        return new Outcome(statuses.isEmpty() ? 0 : statuses.get(0), output.toString(StandardCharsets.UTF_8));
    }
}
