# A quorum of three tolerates one unavailable broker. A broker that is not ready counts as unavailable, so no other broker
# is evicted while it catches up.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: strandline
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels:
      app.kubernetes.io/name: strandline
