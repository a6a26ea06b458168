apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: strandline
spec:
  serviceName: strandline-brokers
  replicas: 3
  # The first start needs all brokers at once. Updates still go one by one, from the highest number down, but do not look at
  # the lower ones: that a broker stays while others need it is up to its drain.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      # Brokers below this number keep their version: raise it to try a new one on the last broker first.
      partition: 0
  # Ready means caught up; this long after it the next broker may go. Older clusters ignore this with `Parallel`
  # (kubernetes/kubernetes#119234; 1.34 honours it), and stop the next broker as soon as this one is ready, which is safe.
  minReadySeconds: 10
  revisionHistoryLimit: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: strandline
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    # Who scales down by mistake loses nothing. A decommissioned broker's claim is to be deleted by hand: its disk does
    # not get in again.
    whenScaled: Retain
  # Kubernetes refuses any change of this (kubernetes/enhancements#661). For larger volumes: raise the size in each claim,
  # `kubectl delete statefulset strandline --cascade=orphan`, which leaves the pods running, then apply the new size.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
  template:
    metadata:
      labels:
        app.kubernetes.io/name: strandline
    spec:
      serviceAccountName: strandline
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The drain of preStop (1 h) and the stop itself (30 s), with time to spare.
      terminationGracePeriodSeconds: 3660
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: strandline
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: strandline
      containers:
        - name: strand
          image: strandline
          args:
            - broker
            - --config=/etc/strandline/strand.toml
            # The number at the end of the pod's name.
            - --id=hostname
            # A pod's address may have been one of another cluster's: brokers of another name are refused.
            - --cluster-name=$(POD_NAMESPACE)
            - --advertise-grpc={hostname}.strandline-brokers.$(POD_NAMESPACE).svc:7700
            - --advertise-peer={hostname}.strandline-brokers.$(POD_NAMESPACE).svc:7701
            - --advertise-kafka={hostname}.strandline-brokers.$(POD_NAMESPACE).svc:9092
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # The node's zone. Kubernetes puts it on the pod from 1.35 on (1.33 with the feature gate
            # PodTopologyLabelsAdmission). Where it does not, this is empty, which is the same as not set: no racks.
            - name: STRAND_RACK
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            # One thread for each requested core, rounded up. A process sees a CPU limit but not a request: without this it
            # would start a thread for every core of the node.
            - name: STRAND_CORES
              valueFrom:
                resourceFieldRef:
                  resource: requests.cpu
                  divisor: "1"
          ports:
            - name: grpc
              containerPort: 7700
            - name: peer
              containerPort: 7701
            - name: http
              containerPort: 7702
            - name: kafka
              containerPort: 9092
          # Started: its data is recovered, which takes as long as it takes; here up to an hour.
          startupProbe:
            grpc: {port: 7700, service: startup}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 720
          # Ready: it serves, and all its replicas have caught up.
          readinessProbe:
            grpc: {port: 7700, service: ""}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          # Alive: its threads run. Killing a broker because of others would only make things worse; so would killing one
          # because clients hold all its connections, so this asks the listener that has places of its own.
          livenessProbe:
            httpGet: {port: http, path: /healthz}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          lifecycle:
            preStop:
              exec:
                # Hands its leaderships on, and waits as long as partitions would have no quorum without it: a disruption
                # budget holds back evictions only. It leads again after its next start. So an update that comes while a
                # broker is away waits for it, an hour at most.
                command: [/strand, cluster, drain, --self, --wait, --timeout=1h]
          # Memory: request = limit. The kubelet counts the page cache of a broker that is read from as used, and first evicts
          # pods that use more than they requested, without a drain (kubernetes.io, "Node-pressure Eviction", active_file).
          resources:
            requests:
              cpu: 250m
              memory: 2Gi
            limits:
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/strandline
            - name: config
              mountPath: /etc/strandline
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: strandline
