# Restricts access to each listener. Needs a network plugin that enforces policies.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - network-policies.yaml
