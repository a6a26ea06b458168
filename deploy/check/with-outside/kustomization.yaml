# The production overlay with the component that it leaves out.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: strandline
resources:
  - ../../kubernetes/overlays/production
components:
  - ../../kubernetes/components/outside
