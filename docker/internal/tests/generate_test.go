package tests

import (
	"encoding/json"
	"flag"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
)

var update = flag.Bool("update", false, "write the generated files instead of comparing them")

// checkGenerated checks that a file has this text, or writes it for make generate.
func checkGenerated(t *testing.T, file, text string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(read(t, file)) != text {
		t.Errorf("docker/%s is out of date: run make generate", file)
	}
}

// A chart can read only its own files, so it has copies of the shared files
// that it needs.
func TestGeneratedChartFiles(t *testing.T) {
	version := strings.TrimSpace(string(read(t, "../cmd/node/cli/command/VERSION")))
	checkGenerated(t, chart+"/Chart.yaml",
		regexp.MustCompile(`(?m)^(version|appVersion): .*$`).ReplaceAllString(string(read(t, chart+"/Chart.yaml")), "$1: "+version))
	checkGenerated(t, chart+"/generated/alerts.yml",
		"# Copied from docker/prometheus/alerts.yml by `make generate`.\n"+string(read(t, "prometheus/alerts.yml")))

	var secrets []string
	for _, k := range configs.Keys() {
		if k.Secret {
			secrets = append(secrets, k.Path)
		}
	}
	checkGenerated(t, chart+"/generated/secret-keys.json", toJSON(t, secrets))

	schema := decodeAll[object](t, string(read(t, "helm/schema.yaml")))[0]
	schema["$comment"] = "Written by `make generate` from docker/helm/schema.yaml and the configs package."
	config := schemaOf(t, "", reflect.TypeFor[configs.Config]())
	proxy := config["properties"].(object)["proxy"].(object)["properties"].(object)
	proxy["pinning_mode"] = proxy["pooling"] // deprecated alias
	schema["properties"].(object)["config"] = config
	forbidUnknownProperties(schema)
	checkGenerated(t, chart+"/values.schema.json", toJSON(t, schema))
}

// The manifests in docker/kubernetes are generated from the Helm chart, without the chart's
// checksum annotation. They do not need it: Kustomize gives a changed ConfigMap a new name, and
// that restarts the pods.
func TestGeneratedManifests(t *testing.T) {
	const header = "# Written by `make generate` from the chart in docker/helm. To deploy, edit your copy\n" +
		"# or add a patch to kustomization.yaml.\n"
	const monitoring = `#
# For clusters with the Prometheus Operator; not part of kustomization.yaml. To add the alerts:
#
#   { printf 'apiVersion: monitoring.coreos.com/v1\nkind: PrometheusRule\nmetadata: { name: sluice }\nspec:\n'
#     sed 's/^/  /' docker/prometheus/alerts.yml; } | kubectl apply -n sluice -f -
`
	helmOnly := regexp.MustCompile(`(?m)\A---\n|^# Source: .*\n|^ +annotations:\n +checksum/config: .*\n|^\n`)
	for _, f := range []struct{ file, template, note string }{
		{"statefulset.yaml", "statefulset.yaml", ""},
		{"service.yaml", "service.yaml", ""},
		{"networkpolicy.yaml", "networkpolicy.yaml", ""},
		{"monitoring.yaml", "podmonitor.yaml", monitoring},
	} {
		text := render(t, "sluice", "sluice", "-f", plainValues, "--show-only", "templates/"+f.template)
		checkGenerated(t, "kubernetes/"+f.file, header+f.note+"\n"+helmOnly.ReplaceAllString(text, ""))
	}
}

type object = map[string]any

// schemaOf returns the JSON schema of a configuration key. Strings must be strings:
// Helm has already turned an unquoted off or 1.0 into something else.
func schemaOf(t *testing.T, key string, typ reflect.Type) object {
	t.Helper()
	if rule, ok := configRules()[key]; ok {
		return rule
	}
	ref := func(name string) object { return object{"$ref": "#/definitions/" + name} }
	switch typ {
	case reflect.TypeFor[configs.Secret]():
		return ref("secret")
	case reflect.TypeFor[time.Duration]():
		return ref("duration")
	case reflect.TypeFor[[]string](), reflect.TypeFor[configs.NameList]():
		return ref("list")
	}
	switch typ.Kind() {
	case reflect.String:
		return ref("text")
	case reflect.Bool:
		return ref("flag")
	case reflect.Int:
		return ref("integer")
	case reflect.Pointer:
		return schemaOf(t, key, typ.Elem())
	case reflect.Slice:
		return object{"type": "array", "items": schemaOf(t, key+"[]", typ.Elem())}
	case reflect.Struct:
		properties := object{}
		for _, f := range reflect.VisibleFields(typ) {
			if name := f.Tag.Get("mapstructure"); name != "" && name != ",squash" {
				properties[name] = schemaOf(t, strings.TrimPrefix(key+"."+name, "."), f.Type)
			}
		}
		if typ == reflect.TypeFor[configs.Bucket]() {
			return object{"properties": properties, "required": []string{"id", "host", "max_connections"}}
		}
		return object{"properties": properties}
	}
	t.Fatalf("no schema for the configuration type %s", typ)
	return nil
}

// forbidUnknownProperties makes every schema that lists properties reject all others.
func forbidUnknownProperties(schema object) {
	if items, ok := schema["items"].(object); ok {
		forbidUnknownProperties(items)
	}
	if properties, ok := schema["properties"].(object); ok {
		schema["type"], schema["additionalProperties"] = "object", false
		for _, p := range properties {
			forbidUnknownProperties(p.(object))
		}
	}
}

// toJSON indents a value, but keeps each object with a single string on one line.
func toJSON(t *testing.T, v any) string {
	t.Helper()
	text, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	return regexp.MustCompile(`\{\n +(".*")\n +\}`).ReplaceAllString(string(text), "{ $1 }") + "\n"
}
