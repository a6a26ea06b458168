# Three small brokers for any cluster, even a single node. Deleting them deletes their data.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: strandline
resources:
  - namespace.yaml
  - ../../base
components:
  - ../../components/require-tls
images:
  - name: strandline
    newTag: dev
patches:
  - path: stateful-set.yaml
