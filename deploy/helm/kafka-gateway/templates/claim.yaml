{{- /*
Unlike the claim template of a StatefulSet, a claim of its own can grow. It cannot shrink, so Helm cannot
roll back to a revision that states an earlier size. Therefore an installation creates the claim as a hook,
which is no part of its revision, and an upgrade includes the claim only to create or grow it. The policy
"keep" protects it while it is left out. A tool that only renders the chart sees no cluster, and always
gets an ordinary claim.
*/}}
{{- if and (include "gateway.embedded" .) (not .Values.embedded.existingClaim) }}
{{- $size := required "set embedded.size, as in 100Gi, or embedded.existingClaim" .Values.embedded.size }}
{{- $class := .Values.embedded.storageClassName }}
{{- $live := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (include "gateway.claim" .) }}
{{- $settled := false }}
{{- with $live }}
  {{- if and $class .spec.storageClassName (ne $class .spec.storageClassName) }}
    {{- fail (printf "the claim %s has the storage class %s, which is immutable: set embedded.storageClassName to that, or, if the claim has no data, uninstall the release and delete the claim" .metadata.name .spec.storageClassName) }}
  {{- end }}
  {{- $annotations := .metadata.annotations | default dict }}
  {{- $kept := and (eq (get $annotations "helm.sh/resource-policy") "keep") (eq (get $annotations "meta.helm.sh/release-name") $.Release.Name) }}
  {{- $fits := le (include "gateway.bytes" $size | int64) (include "gateway.bytes" .spec.resources.requests.storage | int64) }}
  {{- $size = ternary .spec.resources.requests.storage $size $fits }}
  {{- /* The revisions of earlier charts include the claim. Older Helm rolls back to one only from a revision that does too. */}}
  {{- $optional := or (hasKey $annotations "helm.sh/hook") (semverCompare ">=4.2.0-0" $.Capabilities.HelmVersion.Version) }}
  {{- $settled = and $kept $fits $optional (or .spec.storageClassName (not $class)) }}
{{- end }}
{{- if not $settled }}
{{- $hook := and .Release.IsInstall (not $live) (lookup "v1" "ConfigMap" .Release.Namespace "kube-root-ca.crt") }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "gateway.claim" . }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "gateway.labels" . | nindent 4 }}
    {{- if $hook }}
    app.kubernetes.io/managed-by: Helm
    {{- end }}
  annotations:
    helm.sh/resource-policy: keep
    # Argo CD applies that policy only when the application is deleted, and would still prune the claim.
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    {{- if $hook }}
    helm.sh/hook: pre-install
    # The default policy would first delete any claim with this name.
    helm.sh/hook-delete-policy: hook-failed
    meta.helm.sh/release-name: {{ quote .Release.Name }}
    meta.helm.sh/release-namespace: {{ quote .Release.Namespace }}
    {{- end }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with $class | default ($live.spec).storageClassName }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests: {storage: {{ quote $size }}}
{{- end }}
{{- end }}
