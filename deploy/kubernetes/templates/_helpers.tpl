{{/* The name of the StatefulSet, with which all other names begin. */}}
{{- define "strandline.name" -}}
{{- $name := contains "strandline" .Release.Name | ternary .Release.Name (print .Release.Name "-strandline") }}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,51}$" $name) }}
{{- fail (printf "%q cannot name a StatefulSet and its services: choose a release name that begins with a letter and has at most 41 letters, digits and hyphens" $name) }}
{{- end }}
{{- $name }}
{{- end }}

{{- define "strandline.keySecret" -}}
{{ .Values.clusterKeySecret | default (print (include "strandline.name" .) "-cluster-key") }}
{{- end }}

{{/*
A file of base/ or components/, with this release's name in place of "strandline". Paths, metrics and the labels below strandline.io/
keep theirs. Takes (list $ PATH).
*/}}
{{- define "strandline.file" -}}
{{- $root := first . }}
{{- $text := $root.Files.Get (last .) | required (print "the chart lacks " (last .)) }}
{{- regexReplaceAll `([ ".])strandline(\s|[-,"]|\.\$)` $text (print "${1}" (include "strandline.name" $root) "${2}") }}
{{- end }}

{{/* The objects in such a file, as a JSON array. */}}
{{- define "strandline.objects" -}}
{{- $objects := list }}
{{- range include "strandline.file" . | splitList "\n---\n" }}
{{- $objects = fromYaml . | append $objects }}
{{- end }}
{{- toJson $objects }}
{{- end }}

{{/* Prints an object with the release's labels. Takes (list $ OBJECT). */}}
{{- define "strandline.print" -}}
{{- $root := first . }}
{{- $labels := dict "app.kubernetes.io/name" (include "strandline.name" $root) "app.kubernetes.io/instance" $root.Release.Name "app.kubernetes.io/managed-by" $root.Release.Service "helm.sh/chart" (print $root.Chart.Name "-" $root.Chart.Version) }}
---
{{ merge (last .) (dict "metadata" (dict "namespace" $root.Release.Namespace "labels" $labels)) | toYaml }}
{{- end }}

{{/* base/strand.toml, with the values' settings in place of its own. */}}
{{- define "strandline.settings" -}}
{{- $text := include "strandline.file" (list . "base/strand.toml") }}
{{- range $key, $value := merge (dict "initial_brokers" .Values.initialBrokers) (.Values.settings | default dict) }}
{{- /* YAML reads `off` as false. */}}
{{- if and (has $key (list "amqp" "console" "log_level" "management" "registry")) (eq (toJson $value) "false") }}
{{- $value = "off" }}
{{- end }}
{{- $line := printf "%s = %s\n" $key (toRawJson $value) }}
{{- $old := printf "(?m)^%s = .*\n" $key }}
{{- $text = regexMatch $old $text | ternary (regexReplaceAllLiteral $old $text $line) (print $text $line) }}
{{- end }}
{{- $text }}
{{- end }}
