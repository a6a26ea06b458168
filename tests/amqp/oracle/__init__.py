"""Scripts of raw frames. `test_oracle.py` plays each to RabbitMQ and to Strandline, and compares the answers."""
