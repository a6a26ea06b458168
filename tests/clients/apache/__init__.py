"""Runs Apache Kafka's broker, tools, Connect and Streams. `install` downloads them; `src` holds the Java side."""
