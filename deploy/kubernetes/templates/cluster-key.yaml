{{- /*
A new cluster's key. It is a hook, so that no upgrade, rollback or uninstall touches it. `helm template` cannot see whether one exists
and would make another each time, so it makes none: there even the list of Secrets is absent.
*/}}
{{- $name := include "strandline.keySecret" . }}
{{- $secret := lookup "v1" "Secret" .Release.Namespace $name }}
{{- if and .Release.IsInstall (not .Values.clusterKeySecret) (not $secret) (lookup "v1" "Secret" .Release.Namespace "") }}
{{- $claim := printf "data-%s-0" (include "strandline.name" .) }}
{{- if lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim }}
{{- fail (printf "the claim %s holds an earlier cluster, whose clients would not trust a new key: create the Secret %s, name another in clusterKeySecret, or delete the claims" $claim $name) }}
{{- end }}
{{- $authority := genCAWithKey (print "Strandline cluster " (randAlphaNum 16)) 36525 (genPrivateKey "ecdsa") }}
{{- /* Helm writes a P-256 key in the form of RFC 5915, 121 bytes. Brokers read PKCS #8: the same bytes after this header. */}}
{{- $header := b64dec "MIGTAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBHk=" }}
{{- $key := regexReplaceAll `-----[A-Z ]+-----|\s` $authority.Key "" | b64dec | print $header | b64enc | wrapWith 64 "\n" }}
{{- $pem := printf "%s-----BEGIN PRIVATE KEY-----\n%s\n-----END PRIVATE KEY-----\n" $authority.Cert $key }}
{{- /* By default Helm deletes an existing object before it runs its hook. */}}
{{- $metadata := dict "name" $name "annotations" (dict "helm.sh/hook" "pre-install" "helm.sh/hook-delete-policy" "hook-failed") }}
{{- include "strandline.print" (list . (dict "apiVersion" "v1" "kind" "Secret" "metadata" $metadata "data" (dict "cluster.pem" (b64enc $pem)))) }}
{{- end }}
