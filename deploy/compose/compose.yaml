# Three brokers on one machine, from the image of deploy/image:
#   docker compose --file deploy/compose/compose.yaml up
# Whichever of them is asked answers for all: strand topic list --server 127.0.0.1:7700 (or :7710, :7720). Metrics and
# health are at 7702, 7712 and 7722.
# Kafka clients on this machine connect to 127.0.0.1:9092 (or :9102, :9112); those in containers of the network
# strandline_default to broker-0:29092 (or broker-1, broker-2). Each is told the addresses of the listener it came through.
name: strandline

x-broker: &broker
  image: strandline
  command:
    - broker
    # The number at the end of the host's name.
    - --id=hostname
    - --cluster-name=compose
    - --cluster-peers=broker-0:7701,broker-1:7701,broker-2:7701
    - --advertise-peer={hostname}:7701
    # Clients outside this network cannot follow this address; then the broker that they reach sends their requests on.
    - --advertise-grpc={hostname}:7700
    # Once all brokers have this listener, those of the first release cannot come back: add it after an upgrade has proved good.
    - --kafka-listeners=inside=0.0.0.0:29092
    - --advertise-kafka-listeners=inside={hostname}:29092
    - --shutdown-timeout=30s
  build:
    context: ../..
    dockerfile: deploy/image/Dockerfile
  restart: on-failure
  # Finishing what is in flight, at most 30 s, and more.
  stop_grace_period: 60s
  # Each partition and each connection takes an open file. Docker Engine 29 gives containers 1,024 (moby/moby#51485).
  ulimits:
    nofile: {soft: 65536, hard: 65536}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  broker-0:
    <<: *broker
    hostname: broker-0
    # A Kafka client goes to the address that it is told, so for this machine's clients that must be this machine's.
    environment: {STRAND_KAFKA: "0.0.0.0:9092", STRAND_ADVERTISE_KAFKA: "127.0.0.1:9092"}
    ports: ["127.0.0.1:7700:7700", "127.0.0.1:7702:7702", "127.0.0.1:9092:9092"]
    volumes: ["data-0:/var/lib/strandline"]
  broker-1:
    <<: *broker
    hostname: broker-1
    environment: {STRAND_KAFKA: "0.0.0.0:9102", STRAND_ADVERTISE_KAFKA: "127.0.0.1:9102"}
    ports: ["127.0.0.1:7710:7700", "127.0.0.1:7712:7702", "127.0.0.1:9102:9102"]
    volumes: ["data-1:/var/lib/strandline"]
  broker-2:
    <<: *broker
    hostname: broker-2
    environment: {STRAND_KAFKA: "0.0.0.0:9112", STRAND_ADVERTISE_KAFKA: "127.0.0.1:9112"}
    ports: ["127.0.0.1:7720:7700", "127.0.0.1:7722:7702", "127.0.0.1:9112:9112"]
    volumes: ["data-2:/var/lib/strandline"]

volumes:
  data-0:
  data-1:
  data-2:
