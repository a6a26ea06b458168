# What needs a person, and what to do first. `deploy/check` tests these rules with alert-rules.test.yaml; a test of the
# broker checks that it has every metric that stands here.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: strandline
spec:
  groups:
    - name: strandline
      rules:
        - alert: StrandlineBrokerDown
          # Those that the cluster has, by the word of its living brokers, less those that answer. Not by `up == 0` alone:
          # a pod that does not run has no endpoint, and what is not scraped is not even 0. Where no broker lives, the
          # last word of the hour before counts.
          expr: >-
            (max by (namespace, job) (strandline_brokers)
            or max by (namespace, job) (last_over_time(strandline_brokers[1h])))
            - (sum by (namespace, job) (up{job="strandline-brokers"})
            or 0 * max by (namespace, job) (last_over_time(strandline_brokers[1h])))
            > 0
          for: 2m
          labels:
            severity: critical
          annotations:
            summary: "Brokers of {{ $labels.namespace }} that are down: {{ $value }}"
            description: >-
              They have not answered for 2 minutes. Partitions go on while a quorum of their replicas lives; another
              broker less may stop them. `strand cluster brokers` names them (unreachable), and so does
              strandline_peer_connected (0). Look at the pods' events and at the logs of their last runs. One that is
              not to come back is taken off the cluster with `strand cluster decommission`.
        - alert: StrandlineBrokerNotReady
          expr: strandline_ready == 0
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: "Broker {{ $labels.instance }} is not ready"
            description: >-
              For 15 minutes some of its replicas were not served or have not caught up; its /readyz says which, and why.
        - alert: StrandlineLeaderlessPartitions
          expr: max by (namespace, job) (strandline_leaderless_partitions) > 0
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: "{{ $value }} partitions have no leader"
            description: >-
              They take no records and serve none. Most likely too few of their replicas' brokers are up to make a
              quorum. `strand cluster describe` names brokers and partitions.
        - alert: StrandlineUnderReplicatedPartitions
          expr: sum by (namespace, job) (strandline_under_replicated_partitions) > 0
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: "{{ $value }} partitions have replicas that are not in sync"
            description: >-
              For 10 minutes replicas were down or behind. Nothing acknowledged is lost, but fewer failures may follow.
              `strand cluster describe` names brokers and partitions.
        - alert: StrandlineFollowerLags
          expr: max by (namespace, job, follower) (strandline_follower_lag_entries) > 10000
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: "Broker {{ $labels.follower }} is {{ $value }} batches behind"
            description: >-
              For 10 minutes its replica of some partition was more than 10,000 batches behind the leader. Look at its
              disk, its CPU and its network.
        - alert: StrandlineDiskNearlyFull
          expr: strandline_data_free_bytes / strandline_data_size_bytes < 0.15
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: "The data disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} left"
            description: >-
              A full disk refuses records (nothing is lost, and they are taken again once there is space). Keep less
              (retention.ms, retention.bytes), add a broker and rebalance, or enlarge the volumes: raise the size in each
              claim, `kubectl delete statefulset strandline --cascade=orphan`, then apply the new size.
        # A broker refuses records only with about 1 MiB left, and 8 KiB for each log (crates/segment-log/src/space.rs).
        - alert: StrandlineDiskFull
          expr: strandline_data_free_bytes / strandline_data_size_bytes < 0.05
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: "The data disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} left"
            description: >-
              It will refuse records soon. Keep less (retention.ms, retention.bytes), or enlarge the volumes: raise the size
              in each claim, `kubectl delete statefulset strandline --cascade=orphan`, then apply the new size.
        - alert: StrandlineSyncFailed
          expr: increase(strandline_failed_syncs_total[15m]) > 0
          labels:
            severity: critical
          annotations:
            summary: "The disk of {{ $labels.instance }} failed to sync"
            description: >-
              The replicas concerned have stopped for good and acknowledge nothing more; others lead. Replace the disk:
              drain the broker, give it an empty volume, start it again.
        - alert: StrandlineDamageFound
          expr: increase(strandline_damaged_segments_total[15m]) > 0
          labels:
            severity: critical
          annotations:
            summary: "Files of {{ $labels.instance }} are damaged"
            description: >-
              Stored bytes no longer match their checksum. They are not served; they are copied again from another
              replica where one has them. The log names file and byte. Damage seldom comes alone: distrust the disk.
        - alert: StrandlineReplicasStopped
          expr: strandline_stopped_partitions > 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: "{{ $value }} replicas on {{ $labels.instance }} have stopped"
            description: >-
              After a failed sync, or for damage that no other replica could repair. /readyz of the broker says which.
        - alert: StrandlineReplicasInDoubt
          expr: strandline_replicas_in_doubt > 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: "{{ $value }} replicas on {{ $labels.instance }} may have forgotten records in a power cut"
            description: >-
              They are on topics with durability page-cache, and take no part until a leader has given them back what they
              may have forgotten. Start every broker that can be started. Where too few remember, `strand topic accept-loss`
              lets them go on with what is left; /readyz of the broker names the partitions.
        - alert: StrandlineLossAccepted
          expr: increase(strandline_accepted_losses_total[15m]) > 0
          labels:
            severity: warning
          annotations:
            summary: "Replicas on {{ $labels.instance }} have started after a power cut with what was left"
            description: >-
              An operator has accepted that acknowledged records of page-cache topics may be lost. `strand topic describe`
              shows of which partitions, the broker's log when.
        - alert: StrandlineFrequentElections
          expr: >-
            sum by (namespace, job) (increase(strandline_leader_changes_total[15m]))
            > 4 * sum by (namespace, job) (strandline_partitions_open)
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: "Leaders change often"
            description: >-
              In 15 minutes each replica has seen more than 4 changes of its leader, on average; a restarted broker makes
              2. Brokers do not hear each other in time: look for starved CPUs, stalling disks and a lossy network.
        - alert: StrandlineProduceSlow
          expr: >-
            histogram_quantile(0.99,
            sum by (namespace, job, le) (rate(strandline_produce_seconds_bucket[5m]))) > 0.5
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: "Producing takes {{ $value | humanizeDuration }} at the 99th percentile"
            description: >-
              For 10 minutes acknowledgements took more than half a second. Compare strandline_sync_seconds (the disk)
              and strandline_commit_seconds (the other brokers) broker by broker.
        - alert: StrandlineFewFileHandles
          expr: process_open_fds{job="strandline-brokers"} / process_max_fds{job="strandline-brokers"} > 0.8
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file handles"
            description: >-
              Without file handles it refuses connections and new segments. Raise the limit of open files, or lower
              open_segments_max.
