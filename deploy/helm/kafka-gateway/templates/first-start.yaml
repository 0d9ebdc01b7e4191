{{- if include "gateway.storeMustExist" . }}
# This ConfigMap lets the pod create its store, and exists only until the release is first ready.
# A container reads it at each start, so no later one can create a store, even in the same pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-first-start
  labels: {{- include "gateway.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install
data:
  must_exist: "false"
---
# Helm deletes the one above to create this one, and then deletes this one too. With --wait, it does
# so once the pod is ready. An upgrade can complete an installation that has timed out.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-first-start
  labels: {{- include "gateway.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
