import com.rabbitmq.jms.admin.RMQConnectionFactory;
import com.rabbitmq.jms.admin.RMQDestination;
import jakarta.jms.Connection;
import jakarta.jms.Destination;
import jakarta.jms.JMSException;
import jakarta.jms.Message;
import jakarta.jms.MessageConsumer;
import jakarta.jms.MessageProducer;
import jakarta.jms.Queue;
import jakarta.jms.Session;
import jakarta.jms.TextMessage;
import jakarta.jms.Topic;
import java.util.ArrayList;
import java.util.Enumeration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** An ordinary JMS program. Takes the broker's port, and prints "pass NAME" or "fail NAME" for each scenario. */
public final class Scenarios {
    private static final long RECEIVE_MILLIS = 30_000;
    private static final RMQConnectionFactory FACTORY = new RMQConnectionFactory();

    private interface Scenario {
        void run(Session session) throws Exception;
    }

    public static void main(String[] arguments) {
        FACTORY.setHost("127.0.0.1");
        FACTORY.setPort(Integer.parseInt(arguments[0]));
        // A temporary queue is exclusive, so the replying connection must not declare it.
        FACTORY.setDeclareReplyToDestination(false);
        Map<String, Scenario> scenarios = new TreeMap<>(Map.of(
                "queue", Scenarios::queue,
                "topic", Scenarios::topic,
                "durable subscription", Scenarios::durableSubscription,
                "selector", Scenarios::selector,
                "delivery delay", Scenarios::deliveryDelay,
                "transacted session", Scenarios::transactedSession,
                "recover", Scenarios::recover,
                "browser", Scenarios::browser,
                "request and reply", session -> requestAndReply(session, session.createTemporaryQueue()),
                "direct reply-to", Scenarios::directReplyTo));
        scenarios.forEach((name, scenario) -> {
            try (Connection connection = connect()) {
                scenario.run(connection.createSession());
                System.out.println("pass " + name);
            } catch (Exception | AssertionError failure) {
                failure.printStackTrace();
                System.out.println("fail " + name);
            }
        });
        System.exit(0);
    }

    private static void queue(Session session) throws JMSException {
        Queue queue = session.createQueue("plain");
        send(session, queue, "1", "2", "3");
        expect(session.createConsumer(queue), "1", "2", "3");
    }

    private static void topic(Session session) throws JMSException {
        Topic topic = session.createTopic("news");
        send(session, topic, "before the subscriptions");
        List<MessageConsumer> subscribers = List.of(session.createConsumer(topic), session.createConsumer(topic));
        send(session, topic, "1", "2");
        for (MessageConsumer subscriber : subscribers) {
            expect(subscriber, "1", "2");
        }
    }

    private static void durableSubscription(Session session) throws JMSException {
        Topic topic = session.createTopic("prices");
        try (Connection first = connect()) {
            first.createSession().createDurableSubscriber(topic, "ledger");
        }
        send(session, topic, "while away");
        try (Connection second = connect()) {
            Session later = second.createSession();
            try (MessageConsumer subscriber = later.createDurableSubscriber(topic, "ledger")) {
                expect(subscriber, "while away");
            }
            later.unsubscribe("ledger");
        }
    }

    private static void selector(Session session) throws JMSException {
        Topic topic = session.createTopic("paints");
        String selector = "color LIKE 'r_d%' AND (litres BETWEEN 2 AND 5 OR litres IS NULL) AND color NOT IN ('rod')";
        MessageConsumer subscriber = session.createConsumer(topic, selector);
        MessageProducer producer = session.createProducer(topic);
        for (String paint : List.of("blue 3", "red 3", "red 9", "rod 3", "reddish")) {
            String[] words = paint.split(" ");
            Message message = session.createTextMessage(paint);
            message.setStringProperty("color", words[0]);
            if (words.length > 1) {
                message.setIntProperty("litres", Integer.parseInt(words[1]));
            }
            producer.send(message);
        }
        expect(subscriber, "red 3", "reddish");
    }

    private static void deliveryDelay(Session session) throws JMSException {
        Queue queue = session.createQueue("reminders");
        MessageConsumer consumer = session.createConsumer(queue);
        MessageProducer producer = session.createProducer(queue);
        producer.setDeliveryDelay(3_000);
        long sent = System.nanoTime();
        producer.send(session.createTextMessage("later"));
        send(session, queue, "now");
        expect(consumer, "now", "later");
        long millis = (System.nanoTime() - sent) / 1_000_000;
        check(millis >= 2_990, "delivered after " + millis + " ms");
    }

    private static void transactedSession(Session session) throws JMSException {
        Queue orders = session.createQueue("orders");
        Queue invoices = session.createQueue("invoices");
        send(session, orders, "order");
        try (Connection connection = connect()) {
            Session transacted = connection.createSession(Session.SESSION_TRANSACTED);
            MessageConsumer consumer = transacted.createConsumer(orders);
            expect(consumer, "order");
            send(transacted, invoices, "rolled back");
            transacted.rollback();
            check(expect(consumer, "order").getJMSRedelivered(), "not marked as redelivered");
            send(transacted, invoices, "committed");
            transacted.commit();
        }
        expect(session.createConsumer(invoices), "committed");
        send(session, orders, "next order");
        expect(session.createConsumer(orders), "next order");
    }

    private static void recover(Session session) throws JMSException {
        Queue queue = session.createQueue("retries");
        send(session, queue, "1", "2");
        try (Connection connection = connect()) {
            Session manual = connection.createSession(Session.CLIENT_ACKNOWLEDGE);
            MessageConsumer consumer = manual.createConsumer(queue);
            expect(consumer, "1", "2");
            manual.recover();
            expect(consumer, "1").acknowledge();
        }
        expect(session.createConsumer(queue), "2");
    }

    private static void browser(Session session) throws JMSException {
        Queue queue = session.createQueue("shelf");
        send(session, queue, "1", "2", "3", "4");
        MessageConsumer consumer = session.createConsumer(queue);
        expect(consumer, "1");
        List<String> seen = new ArrayList<>();
        for (Enumeration<?> all = session.createBrowser(queue).getEnumeration(); all.hasMoreElements(); ) {
            seen.add(((TextMessage) all.nextElement()).getText());
        }
        check(seen.equals(List.of("2", "3", "4")), "browsed " + seen);
        expect(consumer, "2", "3", "4");
    }

    private static void directReplyTo(Session session) throws Exception {
        String name = "amq.rabbitmq.reply-to";
        RMQDestination replies = new RMQDestination(name, "", name, name);
        replies.setDeclared(true);
        requestAndReply(session, replies);
    }

    private static void requestAndReply(Session session, Destination replies) throws Exception {
        Queue requests = session.createQueue("requests");
        var answer = new CompletableFuture<Message>();
        session.createConsumer(replies).setMessageListener(answer::complete);
        Message request = session.createTextMessage("ping");
        request.setJMSReplyTo(replies);
        request.setJMSCorrelationID("7");
        session.createProducer(requests).send(request);
        try (Connection connection = connect()) {
            Session server = connection.createSession();
            Message received = expect(server.createConsumer(requests), "ping");
            Message reply = server.createTextMessage("pong");
            reply.setJMSCorrelationID(received.getJMSCorrelationID());
            server.createProducer(received.getJMSReplyTo()).send(reply);
        }
        Message reply = answer.get(RECEIVE_MILLIS, TimeUnit.MILLISECONDS);
        check("7".equals(reply.getJMSCorrelationID()), "the reply is " + reply);
    }

    private static Connection connect() throws JMSException {
        Connection connection = FACTORY.createConnection();
        connection.start();
        return connection;
    }

    private static void send(Session session, Destination destination, String... texts) throws JMSException {
        try (MessageProducer producer = session.createProducer(destination)) {
            for (String text : texts) {
                producer.send(session.createTextMessage(text));
            }
        }
    }

    /** Returns the last message. */
    private static Message expect(MessageConsumer consumer, String... texts) throws JMSException {
        TextMessage message = null;
        for (String text : texts) {
            message = (TextMessage) consumer.receive(RECEIVE_MILLIS);
            String received = message == null ? null : message.getText();
            check(text.equals(received), "expected " + text + ", received " + received);
        }
        return message;
    }

    private static void check(boolean holds, String otherwise) {
        if (!holds) {
            throw new AssertionError(otherwise);
        }
    }
}
