# Refuses plaintext on the client ports. When you upgrade a cluster that has run without a cluster key, add this
# last: it would cut off plaintext clients, and the requests that brokers without the key forward.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: stateful-set.yaml
