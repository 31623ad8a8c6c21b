package tests

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	chart       = "helm/sluice"
	plainValues = "helm/plain-values.yaml"
	minimal     = "helm/testdata/minimal.yaml"
	full        = "helm/testdata/full.yaml"
	manual      = "../docs/kubernetes.md"
)

// helm runs Helm without the user's settings or cluster, and returns its standard output.
func helm(t *testing.T, args ...string) (string, error) {
	t.Helper()
	var stderr strings.Builder
	home := t.TempDir()
	cmd := exec.Command(requireProgram(t, "helm"), args...)
	cmd.Env, cmd.Stderr = []string{"HOME=" + home, "KUBECONFIG=" + filepath.Join(home, "none")}, &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("helm %s: %w\n%s%s", args[0], err, out, &stderr)
	}
	return string(out), err
}

// render returns the objects of a release.
func render(t *testing.T, release, namespace string, args ...string) string {
	t.Helper()
	out, err := helm(t, append([]string{"template", release, chart, "-n", namespace}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func renderManifests(t *testing.T, release, namespace string, args ...string) []manifest {
	t.Helper()
	return decodeAll[manifest](t, render(t, release, namespace, args...))
}

// valueSets returns the files of valid values, including the manual's examples.
func valueSets(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("helm/testdata/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return append(files, awsValues, tempFile(t, "manual.yaml", example(t, manual, "image:")+example(t, manual, "service:")))
}

// example returns the first YAML block of a page that has the given prefix, without its
// indentation.
func example(t *testing.T, page, start string) string {
	t.Helper()
	m := regexp.MustCompile("(?s)```yaml\n( *)(" + start + ".*?\n) *```").FindStringSubmatch(string(read(t, page)))
	if m == nil {
		t.Fatalf("%s has no example that begins with %s", page, start)
	}
	return strings.ReplaceAll(m[2], "\n"+m[1], "\n")
}

func write(t *testing.T, file, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func tempFile(t *testing.T, name, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), name)
	write(t, file, text)
	return file
}

func mustMention(t *testing.T, err error, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("want an error with %q, got %v", text, err)
		}
	}
}

func TestChartPassesLint(t *testing.T) {
	t.Parallel()
	for _, values := range append(valueSets(t), chart+"/values.yaml") {
		if _, err := helm(t, "lint", "--strict", chart, "-f", values); err != nil {
			t.Errorf("%s: %v", values, err)
		}
	}
}

func TestChartNamesWhatIsRequired(t *testing.T) {
	t.Parallel()
	_, err := helm(t, "template", "sluice", chart)
	mustMention(t, err, "image is required", "config.buckets is required", "config.redis.addr or config.redis.addrs is required")
}

// The schema and the templates each report all mistakes at once, so each case contains several mistakes.
func TestChartRejectsMistakes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		release, values string
		want            []string
	}{
		"unknown keys": {
			"sluice", `{replica: 3, service: {typ: NodePort}, config: {proxy: {poolin: session}, redis.password: hunter2, buckets: [{id: a, hots: b}]}}`,
			[]string{"replica", "typ", "poolin", "redis.password", "hots", "max_connections"},
		},
		"text that Helm has converted": {
			"sluice", `{config: {tls: {mode: off, min_version: 1.0}, default_bucket: 007, proxy: {max_queue_size: 9007199254740993},
				users: [{user: a, databases: [no]}]}}`,
			[]string{"mode", "min_version", "default_bucket", "max_queue_size", "databases"},
		},
		"secrets": {
			"sluice", `{extraEnv: [{name: SLUICE_ADMIN_TOKEN, value: hunter2}], config: {redis: {password: hunter2}, gossip: {secret_key: hunter2},
				auth: {users: [{user: a}, {user: b, backend_password: hunter2}]}, buckets: [{id: a, host: b, max_connections: 1, password: hunter2}]}}`,
			[]string{
				"SLUICE_ADMIN_TOKEN must use valueFrom", "config.redis.password is a secret", "config.gossip.secret_key is a secret",
				"config.auth.users[].backend_password is a secret", "config.buckets[].password is a secret",
			},
		},
		"keys of the chart": {
			"sluice", `{tls: {existingSecret: a}, podLabels: {app.kubernetes.io/name: a},
				config: {shutdown_timeout: 5m, tls: {cert_file: a}, proxy: {listen_port: 1}, limits: {bootstrap: true, witnesses: [a]}}}`,
			[]string{"shutdown.timeoutSeconds", "config.tls.cert_file", "service.port", "config.limits.bootstrap", "config.limits.witnesses", "podLabels"},
		},
		"an exception for every server": {
			"sluice", `{config: {backend_tls: {mode: required}}}`,
			[]string{"config.backend_tls.mode required would not validate the certificate of bucket main"},
		},
		"unsafe fleet": {
			"sluice", `{replicas: 2, existingSecret: "", podDisruptionBudget: {maxUnavailable: 2}, service: {type: LoadBalancer}}`,
			[]string{"at least witnesses (3)", "existingSecret is required", "maxUnavailable must be at most 1", "loadBalancerSourceRanges is required"},
		},
		"values that Sluice rejects": {
			"sluice", `{config: {proxy: {pooling: transactions, max_queue_size: -1}, backend_tls: {mode: verify_full},
				redis: {addr: "redis://redis:6379", addrs: [sentinel]}, buckets: [{id: a, host: "sql1,1433", max_connections: 0}]}}`,
			[]string{"session|transaction|observe", "max_queue_size", "verify-full", "redis://redis:6379", "sentinel", "sql1,1433", "max_connections"},
		},
		"load balancer settings without one": {
			"sluice", `{service: {loadBalancerSourceRanges: [10.0.0.0, 10.0.0.0/33, 10.0.0.256/32, "fd00::"], loadBalancerClass: a, externalTrafficPolicy: Local}}`,
			[]string{
				"loadBalancerSourceRanges needs service.type", "loadBalancerClass needs service.type", "externalTrafficPolicy needs service.type",
				`"10.0.0.0" must be`, `"10.0.0.0/33" must be`, `"10.0.0.256/32" must be`, `"fd00::" must be`,
			},
		},
		"alerts without metrics": {"sluice", `{monitoring: {prometheusRule: {enabled: true}}}`, []string{"needs monitoring.podMonitor"}},
		"long name":              {strings.Repeat("a", 46), `{}`, []string{"at most 52"}},
	} {
		_, err := helm(t, "template", c.release, chart, "-f", minimal, "-f", tempFile(t, "values.yaml", c.values))
		mustMention(t, err, c.want...)
		if err != nil && strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: the error shows a secret: %v", name, err)
		}
	}
}

func TestServicesAreInternalByDefault(t *testing.T) {
	t.Parallel()
	check := func(all []manifest) {
		if kind := one(t, all, "Service", "sluice").Spec.Type; kind != "ClusterIP" {
			t.Errorf("the Service has the type %s", kind)
		}
	}
	check(manifests(t, "service.yaml"))
	check(renderManifests(t, "sluice", "sluice", "-f", minimal))
}

// Releases share no object, pod or ledger, even if their names differ only at the end.
func TestChartSeparatesReleases(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("n", 62)
	seen := map[string]bool{}
	for _, r := range [][2]string{{"sluice", "a"}, {"orders", "a"}, {"sluice-2", "a"}, {"sluice", "b"}, {"sluice-a", long}, {"sluice-b", long}} {
		all, namespace := renderManifests(t, r[0], r[1], "-f", full), r[1]
		checkSelectors(t, all)
		cfg := loadRelease(t, all)
		set := one(t, all, "StatefulSet", "")
		var selector labelSelector
		if err := set.Spec.Selector.Decode(&selector); err != nil {
			t.Fatal(err)
		}
		own := []string{
			"ledger " + cfg.Gossip.ClusterName,
			"metrics " + one(t, all, "PodMonitor", "").Spec.Endpoints[0].label("fleet"),
			namespace + " pods " + selector.MatchLabels["app.kubernetes.io/name"],
		}
		for _, m := range all {
			own = append(own, namespace+" "+m.Kind+" "+m.Metadata.Name)
		}
		for _, id := range own {
			if seen[id] {
				t.Errorf("%s in %s shares %s", r[0], namespace, id)
			}
			seen[id] = true
		}

		var pods, hosts []string
		for i := range 5 {
			pods = append(pods, fmt.Sprintf("%s-%d", set.Metadata.Name, i))
			hosts = append(hosts, pods[i]+"."+set.Spec.ServiceName)
		}
		if !slices.Equal(cfg.Limits.Witnesses, pods) || !slices.Equal(cfg.Gossip.Join, hosts) {
			t.Errorf("the first pods are %v, the witnesses %v, the nodes to join %v", pods, cfg.Limits.Witnesses, cfg.Gossip.Join)
		}
	}
}

// A new configuration restarts the nodes. Scaling does not, and keeps the witnesses.
func TestChartRestartsOnlyForConfiguration(t *testing.T) {
	t.Parallel()
	state := func(set string) (pod, files string) {
		all := renderManifests(t, "sluice", "sluice", "-f", minimal, "--set", set)
		return toJSON(t, one(t, all, "StatefulSet", "").Spec.Template), toJSON(t, one(t, all, "ConfigMap", "").Data)
	}
	pod, files := state("replicas=3")
	reloading, _ := state("manualReload=true")
	if scaled, scaledFiles := state("replicas=8"); scaled != pod || scaledFiles != files {
		t.Errorf("scaling changes the pods or their configuration:\n%s\n%s", scaled, scaledFiles)
	}
	for _, set := range []string{"config.proxy.pooling=transaction", "config.buckets[0].id=main,config.buckets[0].max_connections=5"} {
		if changed, _ := state(set); changed == pod {
			t.Errorf("%s restarts no pod", set)
		}
		if changed, changedFiles := state("manualReload=true," + set); changed != reloading || changedFiles == files {
			t.Errorf("with manualReload, %s must change only the files", set)
		}
	}
}

// The chart's alerts are those of alerts.yml, restricted to the release's own nodes.
func TestChartAlerts(t *testing.T) {
	t.Parallel()
	type rules struct {
		Groups []struct {
			Name  string   `json:"name"`
			Rules []object `json:"rules"`
		} `json:"groups"`
	}
	text := render(t, "sluice", "a", "-f", full, "--show-only", "templates/prometheusrule.yaml")
	spec := decodeAll[struct{ Spec rules }](t, text)[0].Spec
	file := tempFile(t, "alerts.json", toJSON(t, spec))

	// An identifier is a metric unless it is a keyword or a function, or is in brackets or a label list.
	notMetrics := regexp.MustCompile(`[\w:]+\{fleet="a\.sluice"[^}]*\}|\[[\w:]+\]|\b(by|on|ignoring|without|group_left) \([^)]*\)|\w+\(|\b(sum|max|min|count|and|or|unless|bool)\b`)
	for _, g := range spec.Groups {
		for _, r := range g.Rules {
			expr, ruleLabels := r["expr"].(string), r["labels"].(object)
			if rest := notMetrics.ReplaceAllString(expr, ""); strings.ToUpper(rest) != rest || ruleLabels["fleet"] != "a.sluice" {
				t.Errorf("not restricted to the release: %s, with the labels %v", expr, ruleLabels)
			}
			r["expr"] = strings.NewReplacer(`{fleet="a.sluice"}`, "", `fleet="a.sluice",`, "").Replace(expr)
			delete(ruleLabels, "fleet")
			if len(ruleLabels) == 0 {
				delete(r, "labels")
			}
		}
	}
	if got, want := toJSON(t, spec), toJSON(t, decodeAll[rules](t, string(read(t, "prometheus/alerts.yml")))[0]); got != want {
		t.Errorf("apart from the fleet label, the rules differ from alerts.yml:\n%s", got)
	}
	mustRun(t, nil, requireProgram(t, "promtool"), "check", "rules", file)
}
