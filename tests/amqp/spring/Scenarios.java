import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.springframework.amqp.AmqpException;
import org.springframework.amqp.AmqpRejectAndDontRequeueException;
import org.springframework.amqp.core.AnonymousQueue;
import org.springframework.amqp.core.BindingBuilder;
import org.springframework.amqp.core.Declarable;
import org.springframework.amqp.core.Declarables;
import org.springframework.amqp.core.FanoutExchange;
import org.springframework.amqp.core.Message;
import org.springframework.amqp.core.MessageListener;
import org.springframework.amqp.core.Queue;
import org.springframework.amqp.core.QueueBuilder;
import org.springframework.amqp.core.TopicExchange;
import org.springframework.amqp.rabbit.connection.AbstractConnectionFactory.AddressShuffleMode;
import org.springframework.amqp.rabbit.connection.CachingConnectionFactory;
import org.springframework.amqp.rabbit.connection.CorrelationData;
import org.springframework.amqp.rabbit.core.RabbitAdmin;
import org.springframework.amqp.rabbit.core.RabbitTemplate;
import org.springframework.amqp.rabbit.listener.SimpleMessageListenerContainer;
import org.springframework.amqp.rabbit.listener.adapter.MessageListenerAdapter;
import org.springframework.amqp.rabbit.listener.adapter.ReplyingMessageListener;
import org.springframework.amqp.rabbit.transaction.RabbitTransactionManager;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.transaction.support.TransactionTemplate;

/**
 * Spring AMQP with its default settings. Prints "pass NAME" or "fail NAME" for each scenario.
 * Arguments: the brokers' addresses, and the process id of the first broker, which the last scenario kills.
 */
public class Scenarios {
    /** No scenario waits for something that does not come, so this only ends a failing one. */
    static final int WAIT_SECONDS = 40;

    interface Scenario {
        void run(Application application) throws Exception;
    }

    public static void main(String[] arguments) {
        String addresses = arguments[0];
        run("declarations", addresses, Scenarios::declarations);
        run("confirms and returns", addresses, Scenarios::confirmsAndReturns);
        run("a throwing listener reaches the delivery limit", addresses, Scenarios::deliveryLimit);
        run("a rejected message is a dead letter", addresses, Scenarios::rejection);
        run("request and reply", addresses, Scenarios::requestAndReply);
        run("transactions of a template", addresses, Scenarios::templateTransactions);
        run("transactions of a listener", addresses, Scenarios::listenerTransactions);
        run("listeners outlive their broker", addresses, app -> recovery(app, Long.parseLong(arguments[1])));
        System.exit(0);
    }

    static void run(String name, String addresses, Scenario scenario) {
        try (Application application = new Application(addresses)) {
            scenario.run(application);
            System.out.println("pass " + name);
        } catch (Exception | AssertionError failure) {
            failure.printStackTrace(System.out);
            System.out.println("fail " + name);
        }
    }

    static void declarations(Application app) {
        TopicExchange events = new TopicExchange("events");
        Queue orders = QueueBuilder.durable("orders").ttl(600_000).maxPriority(5).build();
        Queue own = new AnonymousQueue();
        app.start(events, orders, own, BindingBuilder.bind(orders).to(events).with("order.*"),
                BindingBuilder.bind(own).to(events).with("user.#"));
        app.template.convertAndSend("events", "user.new", "user");
        app.template.convertAndSend("events", "order.paid", "order");
        expect("order", app.receive("orders"));
        expect("user", app.receive(own.getName()));
        try {
            app.admin.declareQueue(QueueBuilder.durable("orders").ttl(1).maxPriority(5).build());
            throw new AssertionError("a declaration with another TTL passed");
        } catch (AmqpException refusal) {
            String reason = NestedExceptionUtils.getMostSpecificCause(refusal).getMessage();
            expect(true, reason.contains("inequivalent arg 'x-message-ttl'"));
        }
        expect(true, app.admin.deleteQueue("orders"));
        expect(null, app.admin.getQueueInfo("orders"));
    }

    static void confirmsAndReturns(Application app) throws Exception {
        app.confirmPublishes();
        app.start(QueueBuilder.durable("short").maxLength(1L).overflow(QueueBuilder.Overflow.rejectPublish).build());
        CorrelationData stored = app.publish("short", "fits");
        expect(true, isConfirmed(stored));
        expect(null, stored.getReturned());
        expect(false, isConfirmed(app.publish("short", "too many")));
        CorrelationData lost = app.publish("nowhere", "lost");
        expect(true, isConfirmed(lost));
        expect(312, lost.getReturned().getReplyCode());
    }

    static void deliveryLimit(Application app) {
        app.start(withDeadLetters("poison").quorum().deliveryLimit(3).build(), new Queue("poison.dead"));
        AtomicInteger calls = new AtomicInteger();
        app.listener("poison", message -> {
            // Without a limit, the log would fill with stack traces.
            if (calls.incrementAndGet() < 10) {
                throw new IllegalStateException("the listener fails");
            }
        }).start();
        app.template.convertAndSend("poison", "bad");
        Message letter = app.template.receive("poison.dead", WAIT_SECONDS * 1000L);
        expect(4, calls.get());
        expect("delivery_limit", letter.getMessageProperties().getXDeathHeader().get(0).get("reason"));
    }

    static void rejection(Application app) {
        app.start(withDeadLetters("strict").build(), new Queue("strict.dead"));
        app.listener("strict", message -> {
            throw new AmqpRejectAndDontRequeueException("the listener refuses");
        }).start();
        app.template.convertAndSend("strict", "bad");
        Message letter = app.template.receive("strict.dead", WAIT_SECONDS * 1000L);
        expect("bad", text(letter));
        expect("rejected", letter.getMessageProperties().getXDeathHeader().get(0).get("reason"));
    }

    static void requestAndReply(Application app) {
        app.start(new Queue("upper"));
        ReplyingMessageListener<String, String> upper = String::toUpperCase;
        app.listener("upper", new MessageListenerAdapter(upper)).start();
        app.template.setReplyTimeout(WAIT_SECONDS * 1000L);
        expect("DIRECT", app.template.convertSendAndReceive("upper", "direct"));
        RabbitTemplate temporary = new RabbitTemplate(app.factory);
        temporary.setUseTemporaryReplyQueues(true);
        temporary.setReplyTimeout(WAIT_SECONDS * 1000L);
        expect("TEMPORARY", temporary.convertSendAndReceive("upper", "temporary"));
    }

    static void templateTransactions(Application app) {
        app.start(new Queue("ledger"));
        app.template.setChannelTransacted(true);
        TransactionTemplate transaction = new TransactionTemplate(new RabbitTransactionManager(app.factory));
        transaction.executeWithoutResult(status -> {
            app.template.convertAndSend("ledger", "rolled back");
            status.setRollbackOnly();
        });
        transaction.executeWithoutResult(status -> app.template.convertAndSend("ledger", "committed"));
        expect("committed", app.template.receiveAndConvert("ledger"));
        expect(null, app.template.receiveAndConvert("ledger"));
    }

    static void listenerTransactions(Application app) {
        app.start(new Queue("input"), new Queue("output"));
        RabbitTemplate transacted = new RabbitTemplate(app.factory);
        transacted.setChannelTransacted(true);
        AtomicInteger calls = new AtomicInteger();
        SimpleMessageListenerContainer container = app.listener("input", message -> {
            transacted.convertAndSend("output", "attempt " + calls.incrementAndGet());
            if (calls.get() == 1) {
                throw new IllegalStateException("the listener fails");
            }
        });
        container.setChannelTransacted(true);
        container.start();
        app.template.convertAndSend("input", "job");
        expect("attempt 2", app.receive("output"));
        container.stop();
        expect(null, app.template.receiveAndConvert("input"));
        expect(null, app.template.receiveAndConvert("output"));
    }

    static void recovery(Application app, long broker) throws Exception {
        app.confirmPublishes();
        Queue own = new AnonymousQueue();
        FanoutExchange news = new FanoutExchange("news");
        app.start(QueueBuilder.durable("jobs").quorum().build(), own, news, BindingBuilder.bind(own).to(news));
        BlockingQueue<String> jobs = new LinkedBlockingQueue<>(), heard = new LinkedBlockingQueue<>();
        ProcessHandle process = ProcessHandle.of(broker).orElseThrow();
        app.listener(own.getName(), message -> heard.add(text(message))).start();
        Set<String> missing = new HashSet<>();
        for (int number = 0; number < 20; number++) {
            expect(true, isConfirmed(app.publish("jobs", "job " + number)));
            missing.add("job " + number);
        }
        // The first job is not acknowledged, so it has to come again from another broker.
        AtomicInteger calls = new AtomicInteger();
        app.listener("jobs", message -> {
            if (calls.incrementAndGet() == 1) {
                process.destroyForcibly();
                throw new IllegalStateException("the broker is killed");
            }
            jobs.add(text(message));
        }).start();
        while (!missing.isEmpty()) {
            missing.remove(Objects.requireNonNull(jobs.poll(WAIT_SECONDS, TimeUnit.SECONDS), "missing: " + missing));
        }
        expect(true, isConfirmed(app.publish("jobs", "after")));
        // What is published before the anonymous queue is declared again is lost with the old one.
        for (int second = 0; heard.poll(1, TimeUnit.SECONDS) == null; second++) {
            expect(true, second < WAIT_SECONDS);
            app.template.convertAndSend("news", "", "news");
        }
    }

    static QueueBuilder withDeadLetters(String queue) {
        return QueueBuilder.durable(queue).deadLetterExchange("").deadLetterRoutingKey(queue + ".dead");
    }

    static boolean isConfirmed(CorrelationData publish) throws Exception {
        return publish.getFuture().get(WAIT_SECONDS, TimeUnit.SECONDS).isAck();
    }

    static String text(Message message) {
        return new String(message.getBody());
    }

    static void expect(Object expected, Object found) {
        if (!Objects.equals(expected, found)) {
            throw new AssertionError("expected " + expected + ", found " + found);
        }
    }

    /** The beans that Spring Boot would make. The admin declares the topology on each new connection. */
    static class Application implements AutoCloseable {
        final GenericApplicationContext context = new GenericApplicationContext();
        final CachingConnectionFactory factory = new CachingConnectionFactory();
        final RabbitAdmin admin = new RabbitAdmin(factory);
        final RabbitTemplate template = new RabbitTemplate(factory);
        final List<SimpleMessageListenerContainer> containers = new ArrayList<>();

        Application(String addresses) {
            factory.setAddresses(addresses);
            // The first connection goes to the broker that is killed.
            factory.setAddressShuffleMode(AddressShuffleMode.NONE);
        }

        void confirmPublishes() {
            factory.setPublisherConfirmType(CachingConnectionFactory.ConfirmType.CORRELATED);
            factory.setPublisherReturns(true);
            template.setMandatory(true);
        }

        void start(Declarable... topology) {
            context.registerBean(CachingConnectionFactory.class, () -> factory);
            context.registerBean(RabbitAdmin.class, () -> admin);
            context.registerBean(Declarables.class, () -> new Declarables(topology));
            context.refresh();
        }

        SimpleMessageListenerContainer listener(String queue, MessageListener listener) {
            SimpleMessageListenerContainer container = new SimpleMessageListenerContainer(factory);
            container.setApplicationContext(context);
            container.setQueueNames(queue);
            container.setMessageListener(listener);
            containers.add(container);
            return container;
        }

        CorrelationData publish(String queue, String body) {
            CorrelationData publish = new CorrelationData();
            template.convertAndSend("", queue, body, publish);
            return publish;
        }

        Object receive(String queue) {
            return template.receiveAndConvert(queue, WAIT_SECONDS * 1000L);
        }

        @Override
        public void close() {
            containers.forEach(SimpleMessageListenerContainer::stop);
            context.close();
        }
    }
}
