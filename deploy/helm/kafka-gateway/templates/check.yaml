{{- /* Before an upgrade changes anything, the new image checks the new configuration and its Secrets. */}}
{{- if and (ne (toString .Values.checkBeforeUpgrade) "false") (ne (include "gateway.replicas" .) "0") .Release.IsUpgrade }}
{{- if include "gateway.embedded" . }}{{ include "gateway.checkClaim" . }}{{ end }}
{{- with and (not (include "gateway.scaleOut" .)) (include "gateway.config" . | regexFind `advertise: .*\$\(POD_.*`) }}
  {{- fail (printf "config has %q, but variables are replaced only with scaleOut; set an address that all pods share" .) }}
{{- end }}
{{- $name := printf "%s-check" (include "gateway.name" .) }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
  {{- /* The gateways' selectors must not match. */}}
  labels: {{ merge (dict "app.kubernetes.io/name" "kafka-gateway-check") (include "gateway.podLabels" . | fromYaml) | toJson }}
  annotations:
    # The revision before the current one may be one that this check has refused.
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
    # The release's ConfigMap still has the old configuration.
    config.yaml: {{ include "gateway.config" . | quote }}
    {{- range $key, $value := .Values.podAnnotations }}
    {{ quote $key }}: {{ toJson $value }}
    {{- end }}
spec: {{- include "gateway.pod" (list . "check") | trim | nindent 2 }}
{{- end }}
