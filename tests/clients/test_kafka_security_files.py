"""The client files that `strand security` writes work unchanged. `test_apache_security.py` has those for Java."""

from secure_scenario import SecureScenarios, commit, consumer, producer, read, send

FLAGS = {"kcat": "--librdkafka-to", "kafkajs": "--kafkajs-to"}


class ClientFiles(SecureScenarios):
    CLIENTS = tuple(FLAGS)

    def test_with_a_password(self):
        self.check_files("user password")

    def test_with_a_token(self):
        self.check_files("token create")

    def test_with_a_certificate(self):
        self.check_files("cert")

    def check_files(self, command):
        def check(client):
            user = topic = group = self.create_topic(f"{command.split()[0]}-{client.name}")
            path = self.files.new_path()
            self.broker.add_user(user, f"read,write topic {topic}", f"read group {group}")
            self.broker.run(f"security {command} {user} {FLAGS[client.name]} {path}")
            client.do("use_file", path=path)
            with producer(client):
                send(client, topic, ["one"])
            with consumer(client, topic, group):
                self.assertEqual(read(client, 1), ["one"])
                commit(client)

        self.with_each_client(None, check)
