{{- /* Helm removes a value that is left empty, its default too. values.schema.json requires those that need one. */}}
{{- if and .Release.IsInstall (lt (int .Values.replicas) (int .Values.initialBrokers)) }}
{{- fail (printf "the cluster forms only once %d brokers run, but replicas is %d: set initialBrokers=%[2]d" (int .Values.initialBrokers) (int .Values.replicas)) }}
{{- end }}
{{- if and (eq (int .Values.initialBrokers) 1) (gt (int .Values.replicas) 1) }}
{{- fail (printf "with initialBrokers=1, broker 0 would found a second cluster if it lost its volume: set initialBrokers=%d" (int .Values.replicas)) }}
{{- end }}
{{- $name := include "strandline.name" . }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 }}
{{- /* An update restarts broker 0 only once the others are ready, and they join only once it has restarted. */}}
{{- $runningSettings := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" "strand.toml" "" }}
{{- if and (eq (int $running) 1) (gt (int .Values.replicas) 1) (contains "\ninitial_brokers = 1\n" $runningSettings) }}
{{- fail (printf "no broker joins before broker 0 has restarted: first upgrade with replicas=1 and initialBrokers=%d, then raise replicas" (int .Values.initialBrokers)) }}
{{- end }}
{{- range $id := untilStep (int .Values.replicas) (int $running) 1 }}
{{- if not (has (toString $id) (toStrings $.Values.decommissioned)) }}
{{- fail (printf "replicas=%d would stop broker %d: raise replicas, or run `strand cluster decommission %[2]d --wait` and list it in the value decommissioned" (int $.Values.replicas) $id) }}
{{- end }}
{{- end }}
{{- $statefulSet := include "strandline.file" (list . "base/stateful-set.yaml") | fromYaml }}
{{- $_ := set $statefulSet.spec "replicas" .Values.replicas }}
{{- $_ = set $statefulSet.spec "minReadySeconds" .Values.minReadySeconds }}

{{- $claim := first $statefulSet.spec.volumeClaimTemplates }}
{{- $_ = set $claim.spec.resources.requests "storage" .Values.storage.size }}
{{- with .Values.storage.className }}
{{- $_ = set $claim.spec "storageClassName" . }}
{{- end }}

{{- /* The checksum makes a change of a setting a rolling restart. */}}
{{- $annotations := dict "checksum/settings" (include "strandline.settings" . | sha256sum) }}
{{- $_ = merge $statefulSet.spec.template.metadata (dict "annotations" (merge $annotations (.Values.podAnnotations | default dict)) "labels" (.Values.podLabels | default dict)) }}

{{- $pod := $statefulSet.spec.template.spec }}
{{- /* OpenShift gives each namespace a range of users and groups, and refuses a pod that names others. */}}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
{{- $_ = set $pod "securityContext" (omit $pod.securityContext "runAsUser" "runAsGroup" "fsGroup") }}
{{- end }}
{{- if .Values.separateNodes }}
{{- $preferred := first $pod.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution }}
{{- $_ = set $pod.affinity "podAntiAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" (list $preferred.podAffinityTerm)) }}
{{- end }}
{{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "topologySpreadConstraints" "priorityClassName" }}
{{- if $value }}
{{- $_ = set $pod $key $value }}
{{- end }}
{{- end }}
{{- range $kind, $rules := .Values.affinity }}
{{- $_ = set $pod.affinity $kind $rules }}
{{- end }}
{{- range $pod.volumes }}
{{- with .secret }}
{{- $_ = set . "secretName" (include "strandline.keySecret" $) }}
{{- end }}
{{- end }}
{{- $_ = set $pod "volumes" (concat $pod.volumes (.Values.extraVolumes | default list)) }}

{{- $container := first $pod.containers }}
{{- $_ = set $container "image" (print .Values.image.repository ":" (.Values.image.tag | default .Chart.AppVersion)) }}
{{- $_ = set $container "imagePullPolicy" .Values.image.pullPolicy }}
{{- $_ = set $container "resources" .Values.resources }}
{{- if ne $name "strandline" }}
{{- /* Releases may share a namespace. */}}
{{- $flag := "--cluster-name=$(POD_NAMESPACE)" }}
{{- $_ = set $container "args" (append (without $container.args $flag) (print $flag "." $name)) }}
{{- end }}
{{- range $component, $isEnabled := dict "outside" (.Values.outside).enabled "require-tls" .Values.requireTls }}
{{- if $isEnabled }}
{{- $patch := $.Files.Get (printf "components/%s/stateful-set.yaml" $component) }}
{{- $patch = replace ":3009{id}" (printf ":%d{id}" (div ($.Values.outside).firstNodePort 10)) $patch | fromYaml }}
{{- range $key, $items := omit (first $patch.spec.template.spec.containers) "name" }}
{{- $_ = set $container $key (concat (get $container $key) $items) }}
{{- end }}
{{- end }}
{{- end }}
{{- range $container.env }}
{{- if eq .name "STRAND_TLS_NAMES" }}
{{- $_ = set . "value" (prepend ($.Values.tlsNames | default list) .value | join ", ") }}
{{- end }}
{{- /* A variable would override the config file. */}}
{{- if hasKey ($.Values.settings | default dict) (trimPrefix "STRAND_" .name | lower) }}
{{- $_ = set $container "env" (without $container.env .) }}
{{- end }}
{{- end }}
{{- $_ = set $container "env" (concat $container.env (.Values.extraEnv | default list)) }}
{{- $_ = set $container "volumeMounts" (concat $container.volumeMounts (.Values.extraVolumeMounts | default list)) }}

{{- include "strandline.print" (list . $statefulSet) }}
