# The templates read the files in base/ and components/, so Helm and kustomize install the same objects.
apiVersion: v2
name: strandline
description: A distributed commit log for Kafka, AMQP and gRPC clients
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.32.0-0"
keywords: [kafka, amqp, rabbitmq, queue, raft]
