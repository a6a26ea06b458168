# Lets Kafka clients outside the Kubernetes cluster connect: they start at port 30090, 30091 or 30092 of any node, and are
# told each broker's node and port. There is no authentication: whoever reaches these ports may read and delete everything,
# so guard them with the nodes' firewall. In an overlay, list this component after `network-policy`.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - services.yaml
patches:
  - path: stateful-set.yaml
  # Applies only where the overlay has network policies. It names no source: behind a node port that is a node's address.
  - target: {kind: NetworkPolicy, name: strandline-clients}
    patch: |-
      - op: add
        path: /spec/ingress/-
        value:
          ports:
            - port: outside
