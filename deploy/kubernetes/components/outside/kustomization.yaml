# Lets Kafka clients connect from outside Kubernetes. They bootstrap from port 30090, 30091 or 30092 of any node, and each
# broker advertises its node and port. Use it only with a closed cluster: in an open one, anyone who reaches these ports
# can read and delete everything. In an overlay, list this component after `network-policy`.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - services.yaml
patches:
  - path: stateful-set.yaml
  # Applies only if the overlay has network policies. It allows any source, because node ports hide the client's address.
  - target: {kind: NetworkPolicy, name: strandline-clients}
    patch: |-
      - op: add
        path: /spec/ingress/-
        value:
          ports:
            - port: outside
