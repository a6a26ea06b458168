"""Apache Kafka's broker, tools, Connect and Streams as the tests run them. `install` brings them, `src` holds the Java side."""
