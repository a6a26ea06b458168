apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - service-account.yaml
  - services.yaml
  - stateful-set.yaml
  - disruption-budget.yaml
labels:
  - pairs:
      app.kubernetes.io/name: strandline
    includeTemplates: true
images:
  - name: strandline
    newTag: 0.3.0
# The name includes a hash of the content, so changing a setting triggers a rolling restart.
configMapGenerator:
  - name: strandline
    files:
      - strand.toml
