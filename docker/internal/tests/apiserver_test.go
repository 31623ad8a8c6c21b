package tests

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/releasetest"
)

// cluster is a Kubernetes API server with its etcd. It runs no pods, but validates objects with the
// admission control of a real cluster.
type cluster struct {
	t       *testing.T
	kubectl string
	config  string // a kubeconfig file
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	etcd, server, kubectl := requireProgram(t, "etcd"), requireProgram(t, "kube-apiserver"), requireProgram(t, "kubectl")
	r := newRig(t)
	host := r.hosts["node-1"]
	store, peers := "http://"+host+":2379", "http://"+host+":2380"
	r.run("etcd", nil, etcd, "--data-dir="+filepath.Join(r.dir, "etcd"), "--listen-client-urls="+store, "--advertise-client-urls="+store,
		"--listen-peer-urls="+peers, "--initial-advertise-peer-urls="+peers, "--initial-cluster=default="+peers)
	r.awaitListening("node-1", "2379")

	key, tokens := filepath.Join(r.dir, "accounts.key"), filepath.Join(r.dir, "tokens.csv")
	mustRun(t, nil, requireProgram(t, "openssl"), "genrsa", "-out", key, "2048")
	if err := os.WriteFile(tokens, []byte("test,admin,1,system:masters\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r.run("kube-apiserver", nil, server, "--etcd-servers="+store, "--bind-address="+host, "--secure-port=6443", "--cert-dir="+filepath.Join(r.dir, "certificates"),
		"--service-account-key-file="+key, "--service-account-signing-key-file="+key, "--service-account-issuer=https://kubernetes.default.svc",
		"--token-auth-file="+tokens, "--service-cluster-ip-range=10.0.0.0/24", "--disable-admission-plugins=ServiceAccount")
	c := &cluster{t, kubectl, tempFile(t, "kubeconfig", `
apiVersion: v1
kind: Config
current-context: test
contexts: [{ name: test, context: { cluster: test, user: test } }]
users: [{ name: test, user: { token: test } }]
clusters: [{ name: test, cluster: { server: "https://`+host+`:6443", insecure-skip-tls-verify: true } }]
`)}
	r.eventually("the API server is ready", time.Minute, func() error {
		_, err := c.try("", "get", "--raw=/readyz")
		return err
	})
	return c
}

// try runs kubectl with the given standard input, and returns its output.
func (c *cluster) try(input string, args ...string) (string, error) {
	cmd := exec.Command(c.kubectl, append([]string{"--kubeconfig", c.config, "--cache-dir", filepath.Dir(c.config)}, args...)...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (c *cluster) must(input string, args ...string) string {
	c.t.Helper()
	out, err := c.try(input, args...)
	if err != nil {
		c.t.Fatalf("kubectl %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

// One API server serves all subtests, each in its own namespace.
func TestProgramAPIServerTakesManifests(t *testing.T) {
	shared := newCluster(t)
	for name, test := range map[string]func(*testing.T, *cluster){
		"kustomize":              testKustomize,
		"kustomize over 0.4.0":   testKustomizeOverRelease,
		"chart":                  testChartObjects,
		"chart install, upgrade": testChartUpgrades,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, &cluster{t, shared.kubectl, shared.config})
		})
	}
}

// kustomization copies docker/kubernetes and prepares it as README.md describes.
func kustomization(t *testing.T, namespace string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("kubernetes")); err != nil {
		t.Fatal(err)
	}
	prepare(t, dir, namespace)
	return dir
}

func prepare(t *testing.T, dir, namespace string) {
	t.Helper()
	write(t, filepath.Join(dir, "secret.env"), string(read(t, filepath.Join(dir, "secret.env.example"))))
	file := filepath.Join(dir, "kustomization.yaml")
	write(t, file, strings.Replace(string(read(t, file)), "\nnamespace: sluice\n", "\nnamespace: "+namespace+"\n", 1))
}

// apply runs kubectl apply, which must not warn.
func (c *cluster) apply(input string, args ...string) {
	c.t.Helper()
	if out := c.must(input, append([]string{"apply", "--validate=strict"}, args...)...); strings.Contains(out, "Warning") {
		c.t.Errorf("with warnings:\n%s", out)
	}
}

// field returns the result of a JSONPath expression for an object.
func (c *cluster) field(namespace, object, path string) string {
	c.t.Helper()
	return c.must("", "get", "-n", namespace, object, "-o", "jsonpath="+path)
}

// createRestrictedNamespace creates a namespace like that of the manifests. It also warns of a
// StatefulSet whose pods it would reject.
func (c *cluster) createRestrictedNamespace(namespace string) {
	c.t.Helper()
	c.apply(strings.Replace(string(read(c.t, "kubernetes/namespace.yaml")), "name: sluice", "name: "+namespace, 1)+
		"    pod-security.kubernetes.io/warn: restricted\n", "-f", "-")
}

// An API server accepts the manifests when they are applied as README.md describes, and applying them
// again changes nothing. The namespace admits only restricted pods, which include the StatefulSet's.
func testKustomize(t *testing.T, c *cluster) {
	dir := kustomization(t, "sluice")
	c.apply("", "-k", dir)
	versions := func() string {
		return c.must("", "get", "-n", "sluice", "configmap,secret,service,statefulset,poddisruptionbudget,networkpolicy", "-o", "jsonpath={range .items[*]}{.kind}/{.metadata.name} {.metadata.resourceVersion}{'\\n'}{end}")
	}
	before := versions()
	c.must("", "apply", "--validate=strict", "-k", dir)
	if after := versions(); after != before || strings.Count(after, "\n") < 7 {
		t.Errorf("applied again, it changes from\n%s\nto\n%s", before, after)
	}

	var set struct {
		Spec struct {
			Template map[string]any `json:"template"`
		} `json:"spec"`
	}
	if err := json.Unmarshal([]byte(c.must("", "get", "-n", "sluice", "statefulset", "sluice", "-o", "json")), &set); err != nil {
		t.Fatal(err)
	}
	pod := set.Spec.Template
	pod["apiVersion"], pod["kind"], pod["metadata"] = "v1", "Pod", map[string]any{"name": "sluice-0", "namespace": "sluice"}
	text, err := json.Marshal(pod)
	if err != nil {
		t.Fatal(err)
	}
	c.must(string(text), "create", "--dry-run=server", "-f", "-")
	loose := strings.Replace(string(text), `"allowPrivilegeEscalation":false`, `"allowPrivilegeEscalation":true`, 1)
	if out, err := c.try(loose, "create", "--dry-run=server", "-f", "-"); err == nil || !strings.Contains(out, "violates PodSecurity") {
		t.Errorf("a pod with more rights is let in: %v\n%s", err, out)
	}
}

// releasedKustomization prepares docker/kubernetes of the latest release.
func releasedKustomization(t *testing.T, namespace string) string {
	t.Helper()
	commit := releasetest.Latest().Commit
	archive, err := exec.Command(requireProgram(t, "git"), "-C", "..", "archive", commit+":docker/kubernetes").Output()
	if err != nil {
		t.Skipf("this checkout lacks commit %s: %v", commit, err)
	}
	dir := t.TempDir()
	for files := tar.NewReader(bytes.NewReader(archive)); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		if h.Typeflag != tar.TypeReg || strings.Contains(h.Name, "/") {
			continue
		}
		text, err := io.ReadAll(files)
		if err != nil {
			t.Fatal(err)
		}
		write(t, filepath.Join(dir, h.Name), string(text))
	}
	prepare(t, dir, namespace)
	return dir
}

// The manifests change no immutable field of the released ones. The manual's patch exposes the Service.
func testKustomizeOverRelease(t *testing.T, c *cluster) {
	const namespace, service = "released", "{.spec.type} {.spec.clusterIP} {.spec.ports[0].nodePort}"
	c.apply("", "-k", releasedKustomization(t, namespace))
	before := c.field(namespace, "service/sluice", service)
	if !strings.HasPrefix(before, "ClusterIP ") {
		t.Fatalf("the released Service is %s", before)
	}
	applyWith := func(patch string) {
		dir := kustomization(t, namespace)
		file := filepath.Join(dir, "kustomization.yaml")
		write(t, file, string(read(t, file))+patch)
		c.apply("", "-k", dir)
	}

	applyWith("")
	if after := c.field(namespace, "service/sluice", service); after != before {
		t.Errorf("without a patch, the Service is %q, want %q", after, before)
	}
	applyWith(example(t, manual, "patches:"))
	if got := c.field(namespace, "service/sluice", "{.spec.type} {.spec.loadBalancerSourceRanges[0]}"); got != "LoadBalancer 10.0.0.0/8" {
		t.Errorf("with the manual's patch, the Service is %s", got)
	}
}

// The API server accepts the objects that the chart renders from each values file. It
// lacks the Prometheus Operator's types, which the strict decoding test covers.
func testChartObjects(t *testing.T, c *cluster) {
	const namespace = "rendered"
	var all strings.Builder
	for _, values := range valueSets(t) {
		all.WriteString(render(t, strings.TrimSuffix(filepath.Base(values), ".yaml"), namespace, "-f", values,
			"--set", "monitoring.podMonitor.enabled=false,monitoring.prometheusRule.enabled=false"))
	}
	c.createRestrictedNamespace(namespace)
	c.apply(all.String(), "-n", namespace, "-f", "-")
}

// Helm installs two releases in a namespace, and refuses upgrades that could break the
// limit until the nodes have stopped.
func testChartUpgrades(t *testing.T, c *cluster) {
	const namespace, set = "installed", "statefulset/sluice"
	requireProgram(t, "helm")
	c.createRestrictedNamespace(namespace)
	try := func(release string, args ...string) (string, error) {
		return helm(t, append([]string{"upgrade", "--install", release, chart, "--kubeconfig", c.config, "-n", namespace, "-f", minimal}, args...)...)
	}
	must := func(release string, args ...string) {
		t.Helper()
		if _, err := try(release, args...); err != nil {
			t.Fatal(err)
		}
	}
	refused := func(args []string, want ...string) {
		t.Helper()
		_, err := try("sluice", args...)
		mustMention(t, err, want...)
	}
	bucket := func(keys string) string { return `config.buckets=[{"host": "sql1.example.internal", ` + keys + `}]` }
	must("sluice")
	must("other")

	unsafe := []string{
		"--set", "witnesses=5,replicas=5,config.redis.addr=other:6379,config.redis.db=1,config.gossip.cluster_name=other",
		"--set", "config.limits.hold_time=1m,config.limits.loan_time=5s", "--set-json", bucket(`"id": "renamed", "max_connections": 200`),
	}
	refused(unsafe, "limits.witnesses changes", "redis.addr changes", "redis.db changes", "gossip.cluster_name changes",
		"limits.hold_time changes", "limits.loan_time changes", "bucket renamed needs former_id: main")
	must("other", append(unsafe, "--set", "skipUpgradeCheck=true")...)
	must("sluice", "--set", "replicas=4", "--set-json", bucket(`"id": "new", "former_id": "main", "max_connections": 100`))

	routed := func(databases, more string) []string {
		return []string{"--set-json", `config.default_bucket="main",config.combine_routes=true,config.buckets=[{"id": "main", "host": "a", "max_connections": 1},
			{"id": "b", "host": "b", "max_connections": 1, "databases": [` + databases + `]}]` + more}
	}
	must("routed", routed(`"acme", "kept"`, `,config.directory.file="/t.csv",config.routes=[{"user": "x", "bucket": "b"}, {"user": "y", "pooling": "session"}]`)...)
	_, err := try("routed", routed(`"Kept"`, ",confirmFallbacks=1")...)
	mustMention(t, err, "database acme", "directory by database", `route {"user":"x"}`, "confirmFallbacks=3")
	must("routed", routed(`"Kept"`, ",confirmFallbacks=3")...)
	must("single", "--set", "replicas=1,config.redis.addr=,existingStateClaim=state")
	refused([]string{"--set", "existingStateClaim=state"}, "existingStateClaim cannot be used with Redis")

	// No controller runs here, so the test sets the pod count itself.
	pods := func(n string) {
		c.must("", "patch", "-n", namespace, set, "--subresource=status", "--type=merge", "-p", `{"status": {"replicas": `+n+`}}`)
	}
	pods("4")
	must("sluice", "--set", "replicas=0")
	refused(unsafe, "wait until the pods are gone")
	pods("0")
	must("sluice", unsafe...)
	if got := c.field(namespace, set, "{.spec.replicas}"); got != "5" {
		t.Errorf("%s replicas after the upgrade", got)
	}

	pods(`5, "readyReplicas": 4`)
	refused(unsafe, "only 4 of 5 pods are ready")
	pods(`5, "updatedReplicas": 1, "currentRevision": "old", "updateRevision": "new"`)
	must("sluice", unsafe...) // allowed, because the upgrade repairs a failed rollout
	pods(`5, "readyReplicas": 5, "currentRevision": "new"`)
	must("sluice", unsafe...)
}
