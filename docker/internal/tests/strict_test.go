package tests

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The manifests decode into Kubernetes' own types, without unknown keys.
func TestProgramReadsManifestsStrictly(t *testing.T) {
	dir := t.TempDir()
	mustRun(t, nil, "go", "build", "-C", "kubernetes/strict", "-o", dir+"/strict", ".")
	k, all := loadKustomization(t)
	var files []string
	for _, f := range k.Resources {
		files = append(files, "kubernetes/"+f)
	}
	out := mustRun(t, nil, dir+"/strict", files...)
	if n := strings.Count(out, "ok:"); n != len(all) {
		t.Errorf("%d objects of %d were read:\n%s", n, len(all), out)
	}
	mustRun(t, nil, dir+"/strict", "kubernetes/monitoring.yaml")
	t.Run("chart", func(t *testing.T) {
		for _, values := range valueSets(t) {
			text := render(t, "sluice", "sluice", "-f", values)
			out := mustRun(t, nil, dir+"/strict", tempFile(t, filepath.Base(values), text))
			if n, want := strings.Count(out, "ok:"), len(decodeAll[manifest](t, text)); n != want {
				t.Errorf("%s: %d objects of %d were read:\n%s", values, n, want, out)
			}
		}
	})
	cmd := exec.Command(dir+"/strict", "-")
	cmd.Stdin = strings.NewReader(strings.Replace(string(read(t, "kubernetes/statefulset.yaml")), "readOnlyRootFilesystem", "readonlyRootFileSystem", 1))
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "readonlyRootFileSystem") {
		t.Errorf("a misspelt key passes: %v, %s", err, out)
	}
}
