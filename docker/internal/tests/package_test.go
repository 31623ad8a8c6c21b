package tests

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The packages of make dist are reproducible, and contain the files that the service needs.
func TestProgramOfThePackages(t *testing.T) {
	var sums [2]string
	dir := ""
	for i := range sums {
		dir = t.TempDir()
		// Each build has a different temporary directory, whose name must not end up in the packages.
		mustRun(t, []string{"TMPDIR=" + t.TempDir(), "SOURCE_DATE_EPOCH=1700000000"}, "go", "run", "-C", "../scripts/dist", ".",
			"--version", "v1.2.0-4-gabcdef0", "--targets", "linux/amd64", "--to", dir)
		sums[i] = string(read(t, filepath.Join(dir, "SHA256SUMS")))
	}
	if sums[0] != sums[1] || strings.Count(sums[0], "\n") != 4 {
		t.Errorf("the first time\n%sthe second time\n%s", sums[0], sums[1])
	}
	list := mustRun(t, nil, requireProgram(t, "dpkg-deb"), "-c", filepath.Join(dir, "sluice_1.2.0+4.gabcdef0_amd64.deb"))
	for _, want := range []string{"-rwxr-xr-x root/root", "./usr/bin/sluice\n", "./usr/lib/systemd/system/sluice.service\n", "./usr/lib/systemd/system/sluice.socket\n", "./usr/share/man/man1/sluice.1\n", "./etc/needrestart/conf.d/sluice.conf\n", "drwxr-s--- root/sluice", "-rw-r----- root/sluice"} {
		if !strings.Contains(list, want) {
			t.Errorf("the package has no %q:\n%s", want, list)
		}
	}
}

// Removing a package stops all of its units. An update stops none.
func TestRemovalEndsTheService(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "systemctl"), []byte("#!/bin/sh\necho \"$@\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	script := strings.ReplaceAll(string(read(t, "../scripts/dist/preremove.sh")), "/run/systemd/system", dir)
	for argument, want := range map[string]string{
		"remove": "disable --now sluice.socket sluice.service\n", "0": "disable --now sluice.socket sluice.service\n",
		"upgrade": "", "1": "",
	} {
		if got := mustRun(t, []string{"PATH=" + dir + ":" + os.Getenv("PATH")}, "sh", "-c", script, "preremove", argument); got != want {
			t.Errorf("%s: systemctl was called with %q, want %q", argument, got, want)
		}
	}
}

// The package's install script allows for a manual installation of the first release, which leaves
// a configuration and possibly a running node.
func TestPackageOverAnInstallationByHand(t *testing.T) {
	dir := t.TempDir()
	script := strings.NewReplacer("/run/systemd/system", dir+"/none", "/etc/", dir+"/").Replace(string(read(t, "../scripts/dist/postinstall.sh")))
	for _, c := range []struct{ file, want string }{
		{"", "sluice init"}, {"sluice/buckets.yaml", "systemctl restart sluice"}, {"systemd/system/sluice.service", "hides the unit"},
	} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, c.file)), 0o700); err != nil {
			t.Fatal(err)
		}
		if c.file != "" {
			if err := os.WriteFile(filepath.Join(dir, c.file), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		for _, args := range [][]string{{"configure", ""}, {"1"}} {
			if got := mustRun(t, nil, "sh", append([]string{"-c", script, "postinstall"}, args...)...); !strings.Contains(got, c.want) {
				t.Errorf("%q with %q: %q does not say %q", args, c.file, got, c.want)
			}
		}
	}
}
