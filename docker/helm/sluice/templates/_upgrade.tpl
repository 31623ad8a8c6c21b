{{/* Refuses a rolling restart in which old and new nodes would each count their own
connections, or would reject each other. It compares with the live objects, so it does
nothing in `helm template`. */}}
{{- define "sluice.checkUpgrade" -}}
{{- $name := include "sluice.name" . }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $live := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-config" $name) }}
{{- if and $live (or (dig "spec" "replicas" 0 $set) (dig "status" "replicas" 0 $set)) }}
  {{- $files := include "sluice.files" . | fromYaml }}
  {{- $errors := list }}

  {{- $old := get $live.data "proxy.yaml" | fromYaml }}
  {{- $new := get $files "proxy.yaml" | fromYaml }}
  {{- range list "redis.addr" "redis.addrs" "redis.master_name" "redis.db" "gossip.cluster_name" "limits.witnesses" "limits.hold_time" "limits.loan_time" }}
    {{- $key := split "." . }}
    {{- if ne (dig $key._0 $key._1 "" $old | toString) (dig $key._0 $key._1 "" $new | toString) }}
      {{- $errors = append $errors (printf "%s changes" .) }}
    {{- end }}
  {{- end }}

  {{- /* The ledger knows a bucket by its former_id, or else by its id. */}}
  {{- $before := dict }}
  {{- $after := dict }}
  {{- range (get $live.data "buckets.yaml" | fromYaml).buckets }}{{ $_ := set $before (.former_id | default .id | lower) . }}{{ end }}
  {{- range (get $files "buckets.yaml" | fromYaml).buckets }}{{ $_ := set $after (.former_id | default .id | lower) . }}{{ end }}
  {{- range $was, $a := $before }}
    {{- if and (not (hasKey $after $was)) (include "sluice.hasRedis" $) }}
      {{- range $is, $b := $after }}
        {{- if and (not (hasKey $before $is)) (eq (include "sluice.server" $a) (include "sluice.server" $b)) }}
          {{- $errors = append $errors (printf "bucket %s needs former_id: %s" $b.id $was) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}

  {{- with $errors }}
    {{- fail (printf "this upgrade is unsafe while nodes are running, because old and new nodes would not share one connection limit:\n- %s\nFirst upgrade with only replicas=0, and wait until the pods are gone. See \"Upgrade a release\" in docs/kubernetes.md." (join "\n- " .)) }}
  {{- end }}

  {{- /* With Parallel pod management, some Kubernetes versions replace a ready pod while another
  is down. Repairs are allowed: if no pod is ready, or a rollout has stopped at its first pod. */}}
  {{- $status := $set.status | default dict }}
  {{- $ready := int $status.readyReplicas }}
  {{- $needed := min $set.spec.replicas .Values.replicas }}
  {{- $rolling := ne (toString $status.currentRevision) (toString $status.updateRevision) }}
  {{- if and $rolling (eq (int $status.updatedReplicas) 1) }}{{ $needed = sub $needed 1 }}{{ end }}
  {{- if and $ready (lt $ready $needed) }}
    {{- fail (printf "only %d of %d pods are ready, so a rolling restart could stop a majority of the witnesses. Wait until all are ready. If this upgrade repairs them, add --set skipUpgradeCheck=true." $ready (int $set.spec.replicas)) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The address of a bucket's server. */}}
{{- define "sluice.server" -}}
{{ lower .host }}:{{ .port | default 1433 | int }}
{{- end }}
