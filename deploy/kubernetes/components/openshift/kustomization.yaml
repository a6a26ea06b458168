# OpenShift gives each namespace a range of users and groups, and refuses a pod that names others.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: stateful-set.yaml
