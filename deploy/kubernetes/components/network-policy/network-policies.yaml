# Brokers may reach each other on the gRPC, Kafka and peer ports, and DNS. All other traffic is denied unless another policy allows it.
# Probes come from the node, which policies do not block.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: strandline-peers
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: strandline
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: strandline
      ports:
        # Brokers forward requests to each other's public listeners.
        - port: grpc
        - port: kafka
        - port: peer
  egress:
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: strandline
      ports:
        - port: 7700
        - port: 7701
        - port: 9092
    - ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
---
# Clients: labelled pods, in labelled namespaces or in the brokers' namespace.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: strandline-clients
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: strandline
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              strandline.io/client: "true"
        - podSelector:
            matchLabels:
              strandline.io/client: "true"
          namespaceSelector:
            matchLabels:
              strandline.io/clients: "true"
      ports:
        - port: grpc
        - port: kafka
        - port: amqp
        - port: management
        - port: registry
---
# Monitoring: any pod in the namespace `monitoring`.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: strandline-http
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: strandline
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - port: http
