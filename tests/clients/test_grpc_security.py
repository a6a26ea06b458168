"""Logs in over gRPC with TLS, using only proto/."""

import base64
import pathlib
import time
import unittest

import grpc
from google.rpc import error_details_pb2
from grpc_status import rpc_status
from strandline.v1 import (
    common_pb2,
    consumer_pb2,
    consumer_pb2_grpc,
    producer_pb2,
    producer_pb2_grpc,
    security_pb2,
    security_pb2_grpc,
    topic_pb2,
    topic_pb2_grpc,
)

from closed_broker import ClosedBroker, Files
from issuers import Authority, IdentityProvider

TIMEOUT_S = 30


def basic(user, password):
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


def who_am_i(channel, **arguments):
    return security_pb2_grpc.SecurityStub(channel).WhoAmI(security_pb2.WhoAmIRequest(), timeout=TIMEOUT_S, **arguments)


def produce(channel, topic):
    records = producer_pb2.PlainRecords(records=[common_pb2.Record(value=b"one")])
    request = producer_pb2.ProduceRequest(batches=[producer_pb2.ProduceBatch(topic=topic, partition=0, records=records)])
    return producer_pb2_grpc.ProducerStub(channel).Produce(request, timeout=TIMEOUT_S).results[0]


def fetch(channel, topic):
    place = consumer_pb2.FetchPartition(topic=topic, partition=0, offset=0)
    request = consumer_pb2.FetchRequest(partitions=[place], format=consumer_pb2.RECORD_FORMAT_PLAIN)
    return consumer_pb2_grpc.ConsumerStub(channel).Fetch(request, timeout=TIMEOUT_S).results[0]


class GrpcSecurity(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.files = cls.enterClassContext(Files())
        cls.broker = cls.enterClassContext(ClosedBroker(cls.files))
        cls.broker.run("topic create forbidden")

    def add_user(self, user):
        """With a topic of the same name."""
        self.broker.run(f"topic create {user} --partitions 1")
        self.broker.add_user(user, f"read,write topic {user}")
        return user

    def connect(self, authorization=None, certificate=None, key=None):
        content = [path and pathlib.Path(path).read_bytes() for path in (self.broker.ca, key, certificate)]
        credentials = grpc.ssl_channel_credentials(*content)
        if authorization:
            header = grpc.metadata_call_credentials(lambda _, reply: reply([("authorization", authorization)], None))
            credentials = grpc.composite_channel_credentials(credentials, header)
        return self.enterContext(grpc.secure_channel(self.broker.grpc, credentials))

    def check_user(self, channel, user):
        self.assertEqual(who_am_i(channel).principal, f"User:{user}")
        self.assertFalse(produce(channel, user).HasField("error"))
        self.assertEqual([record.value for record in fetch(channel, user).records], [b"one"])
        self.assertEqual(produce(channel, "forbidden").error.reason, "NOT_ALLOWED")
        self.assertEqual(fetch(channel, "forbidden").error.reason, "NOT_ALLOWED")
        get_topic = topic_pb2_grpc.TopicStub(channel).GetTopic
        refusal = self.error_of(grpc.StatusCode.PERMISSION_DENIED, get_topic, topic_pb2.GetTopicRequest(name="forbidden"))
        self.assertEqual(refusal.metadata["remedy"], f"strand security allow {user} describe topic forbidden")

    def check_not_logged_in(self, channel):
        self.assertEqual(self.error_of(grpc.StatusCode.UNAUTHENTICATED, who_am_i, channel).reason, "NOT_PROVEN")

    def error_of(self, code, call, *arguments, **keywords):
        """The `ErrorInfo` of a call that must fail with this code."""
        with self.assertRaises(grpc.RpcError) as raised:
            call(*arguments, **keywords)
        self.assertEqual(raised.exception.code(), code, raised.exception.details())
        info = error_details_pb2.ErrorInfo()
        self.assertTrue(any(detail.Unpack(info) for detail in rpc_status.from_call(raised.exception).details))
        return info

    def test_a_password_logs_in_until_it_is_changed(self):
        user = self.add_user("by-password")
        channel = self.connect(basic(user, self.broker.passwords[user]))
        self.check_user(channel, user)
        self.check_not_logged_in(self.connect(basic(user, "wrong")))
        self.broker.run(f"security user password {user}")
        self.check_not_logged_in(channel)

    def test_a_token_logs_in_until_it_is_revoked(self):
        user = self.add_user("by-token")
        token = self.broker.json(f"security token create {user}")
        channel = self.connect(f"Bearer {token['token']}")
        self.check_user(channel, user)
        self.broker.run(f"security token revoke {token['id']}")
        self.check_not_logged_in(channel)

    def test_a_jwt_logs_in_if_it_is_valid_and_names_a_user(self):
        user, provider = self.add_user("by-jwt"), self.broker.provider
        self.check_user(self.connect(f"Bearer {provider.token(user)}"), user)
        wrong = {
            "another key": IdentityProvider().token(user),
            "another audience": provider.token(user, aud="billing"),
            "expired": provider.token(user, exp=int(time.time()) - 3_600),
            "no such user": provider.token("stranger"),
        }
        for fault, token in wrong.items():
            with self.subTest(fault):
                self.check_not_logged_in(self.connect(f"Bearer {token}"))

    def test_a_certificate_logs_in_until_its_user_is_deleted(self):
        user = self.add_user("by-certificate")
        channel = self.connect(None, *self.broker.certificate(user))
        self.check_user(channel, user)
        self.broker.run(f"security user delete {user} --yes")
        self.check_not_logged_in(channel)

    def test_a_certificate_of_another_authority_fails_the_handshake(self):
        identity = map(self.files.write, Authority("Other CA").client_certificate(self.add_user("by-other-ca")))
        with self.assertRaises(grpc.RpcError) as raised:
            who_am_i(self.connect(None, *identity))
        self.assertEqual(raised.exception.code(), grpc.StatusCode.UNAVAILABLE)

    def test_a_call_without_credentials_is_refused(self):
        self.check_not_logged_in(self.connect())

    def test_a_password_is_refused_without_tls(self):
        user = self.add_user("in-plaintext")
        channel = self.enterContext(grpc.insecure_channel(self.broker.grpc))
        header = [("authorization", basic(user, self.broker.passwords[user]))]
        refusal = self.error_of(grpc.StatusCode.UNAUTHENTICATED, who_am_i, channel, metadata=header)
        self.assertEqual(refusal.reason, "NOT_PROVEN")
