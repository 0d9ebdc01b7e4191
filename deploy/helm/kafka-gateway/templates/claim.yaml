{{- if and (include "gateway.embedded" .) (not .Values.embedded.existingClaim) }}
# Unlike the claim template of a StatefulSet, a claim of its own can grow in an upgrade.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "gateway.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.embedded.storageClassName }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests: {storage: {{ required "set embedded.size, as in 100Gi, or embedded.existingClaim" .Values.embedded.size | quote }}}
{{- end }}
