{{- $name := include "strandline.name" . }}

{{- if (.Values.networkPolicy).enabled }}
{{- range include "strandline.objects" (list . "components/network-policy/network-policies.yaml") | fromJsonArray }}
{{- if and ($.Values.outside).enabled (eq .metadata.name (print $name "-clients")) }}
{{- $_ := set .spec "ingress" (append .spec.ingress (dict "ports" (list (dict "port" "outside")))) }}
{{- end }}
{{- include "strandline.print" (list $ .) }}
{{- end }}
{{- end }}

{{- if (.Values.monitoring).enabled }}
{{- range list "service-monitor" "alert-rules" }}
{{- $object := include "strandline.file" (list $ (printf "components/monitoring/%s.yaml" .)) | fromYaml }}
{{- $_ := set $object.metadata "labels" ($.Values.monitoring.labels | default dict | deepCopy) }}
{{- include "strandline.print" (list $ $object) }}
{{- end }}
{{- end }}

{{- if (.Values.dashboard).enabled }}
{{- $text := include "strandline.file" (list . "components/dashboard/strandline.json") }}
{{- /* Grafana's limit for the id of a dashboard. */}}
{{- if gt (len $name) 40 }}
{{- $text = replace (printf `"uid": "%s"` $name) (printf `"uid": "%s"` (sha1sum $name)) $text }}
{{- end }}
{{- $data := dict (print $name ".json") $text }}
{{- $metadata := dict "name" (print $name "-dashboard") "labels" (dict "grafana_dashboard" "1") }}
{{- include "strandline.print" (list . (dict "apiVersion" "v1" "kind" "ConfigMap" "metadata" $metadata "data" $data)) }}
{{- end }}

{{- if (.Values.outside).enabled }}
{{- if gt (int .Values.replicas) 10 }}
{{- fail "outside has node ports for ten brokers at most: lower replicas, or set outside.enabled=false" }}
{{- end }}
{{- range $id := until (int .Values.replicas) }}
{{- $service := include "strandline.objects" (list $ "components/outside/services.yaml") | fromJsonArray | first }}
{{- $_ := set $service.metadata "name" (printf "%s-outside-%d" $name $id) }}
{{- $_ = set $service.spec.selector "apps.kubernetes.io/pod-index" (toString $id) }}
{{- $_ = set (first $service.spec.ports) "nodePort" (add $.Values.outside.firstNodePort $id) }}
{{- include "strandline.print" (list $ $service) }}
{{- end }}
{{- end }}
