# Three brokers on one machine, from the image of deploy/image. In this directory:
#   docker compose run --rm key      # once: creates the cluster key in a volume
#   docker compose up
# The cluster forms closed. Commands in a broker's container use its admin socket and need no login:
#   docker compose exec broker-0 /strand security user add admin --admin
#   docker compose exec -T broker-0 /strand security ca > ca.pem
# To let every client in, run `docker compose exec broker-0 /strand security open`. Volumes from before there was a
# cluster key stay open until `security close`.
#
# Any broker serves any request, with or without TLS: gRPC is at 127.0.0.1:7700 (or :7710, :7720). The console, metrics and
# health checks are on ports 7702, 7712 and 7722. Kafka clients on this machine connect to 127.0.0.1:9092 (or :9102, :9112).
# Containers in the network strandline_default connect to broker-0:29092 (or broker-1, broker-2). Each listener advertises
# its own addresses. AMQP is at 127.0.0.1:5672 (or :5682, :5692), and in the network at broker-0:5672.
# RabbitMQ's management API is on ports 15672, 15682 and 15692.
# The schema registry is on ports 8081, 8091 and 8101, and in the network at broker-0:8081.
name: strandline

x-container: &container
  image: strandline
  build:
    context: ../..
    dockerfile: deploy/image/Dockerfile
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-environment: &environment
  STRAND_SERVER: /var/lib/strandline/data/admin.sock
  STRAND_AMQP: "0.0.0.0:5672"
  STRAND_MANAGEMENT: "0.0.0.0:15672"
  STRAND_REGISTRY: "0.0.0.0:8081"
  # Requests to a published port come from the bridge, not from loopback. While the cluster is open, any client that
  # reaches port 7702 may then do everything, so publish it on 127.0.0.1 only.
  STRAND_CONSOLE: everyone

# The image has the health check.
x-broker: &broker
  <<: *container
  command:
    - broker
    # The id is the number at the end of the host name.
    - --id=hostname
    - --cluster-name=compose
    - --cluster-key=/etc/strandline/cluster.pem
    - --cluster-peers=broker-0:7701,broker-1:7701,broker-2:7701
    - --advertise-peer={hostname}:7701
    # Clients outside this network cannot reach this address. The broker that they connect to forwards their requests.
    - --advertise-grpc={hostname}:7700
    # Once all brokers have this listener, you cannot roll back to the first release. Add it after verifying the upgrade.
    - --kafka-listeners=inside=0.0.0.0:29092
    - --advertise-kafka-listeners=inside={hostname}:29092
    - --shutdown-timeout=30s
  # Not on-failure: a broker exits with 0 when its machine shuts down, and would stay down after the reboot.
  restart: unless-stopped
  # Longer than the 30 s that a broker may take to finish in-flight requests.
  stop_grace_period: 60s
  # Each partition and each connection takes an open file. Docker Engine 29 gives containers 1,024 (moby/moby#51485).
  ulimits:
    nofile: {soft: 65536, hard: 65536}

services:
  key:
    <<: *container
    # Runs only when it is named.
    profiles: [setup]
    command: [security, key, --to=/var/lib/strandline/cluster.pem]
    network_mode: none
    # A new volume that is first mounted here belongs to the brokers' user.
    volumes: ["key:/var/lib/strandline"]
  broker-0:
    <<: *broker
    hostname: broker-0
    # Kafka clients connect to the advertised address, so it must be reachable from this machine.
    environment: {<<: *environment, STRAND_KAFKA: "0.0.0.0:9092", STRAND_ADVERTISE_KAFKA: "127.0.0.1:9092"}
    ports: ["127.0.0.1:7700:7700", "127.0.0.1:7702:7702", "127.0.0.1:9092:9092", "127.0.0.1:5672:5672",
            "127.0.0.1:15672:15672", "127.0.0.1:8081:8081"]
    volumes: ["data-0:/var/lib/strandline", "key:/etc/strandline:ro"]
  broker-1:
    <<: *broker
    hostname: broker-1
    environment: {<<: *environment, STRAND_KAFKA: "0.0.0.0:9102", STRAND_ADVERTISE_KAFKA: "127.0.0.1:9102"}
    ports: ["127.0.0.1:7710:7700", "127.0.0.1:7712:7702", "127.0.0.1:9102:9102", "127.0.0.1:5682:5672",
            "127.0.0.1:15682:15672", "127.0.0.1:8091:8081"]
    volumes: ["data-1:/var/lib/strandline", "key:/etc/strandline:ro"]
  broker-2:
    <<: *broker
    hostname: broker-2
    environment: {<<: *environment, STRAND_KAFKA: "0.0.0.0:9112", STRAND_ADVERTISE_KAFKA: "127.0.0.1:9112"}
    ports: ["127.0.0.1:7720:7700", "127.0.0.1:7722:7702", "127.0.0.1:9112:9112", "127.0.0.1:5692:5672",
            "127.0.0.1:15692:15672", "127.0.0.1:8101:8081"]
    volumes: ["data-2:/var/lib/strandline", "key:/etc/strandline:ro"]

volumes:
  key:
  data-0:
  data-1:
  data-2:
