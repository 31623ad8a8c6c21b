package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/goreleaser/nfpm/v2"
)

// testRelease returns a release of this repository with empty files in place of the generated ones.
func testRelease(t *testing.T) (r release, binary string) {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	r = release{root: root, to: t.TempDir(), work: t.TempDir(), version: "1.0.0", time: time.Unix(1e9, 0)}
	for _, name := range []string{"sluice", "sluice.1", "sluice.bash", "_sluice", "sluice.fish", "sluice.ps1"} {
		if err := os.WriteFile(filepath.Join(r.work, name), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if r.manual, err = r.stageManual(); err != nil {
		t.Fatal(err)
	}
	return r, filepath.Join(r.work, "sluice")
}

// checkLinks checks the links of the Markdown pages in files, which is keyed by file name.
func checkLinks(t *testing.T, files map[string]string, root string) {
	t.Helper()
	target, links := regexp.MustCompile(`(?:\]\(|(?:src|href)=")([^)"#:\s]+)[)"#]`), 0
	for name, text := range files {
		if path.Ext(name) != ".md" {
			continue
		}
		for _, m := range target.FindAllStringSubmatch(text, -1) {
			links++
			if _, ok := files[path.Join(path.Dir(name), m[1])]; !ok {
				t.Errorf("%s links to %s, which is not packaged", name, m[1])
			}
		}
	}
	if links < 300 {
		t.Errorf("only %d links remain", links)
	}
	for _, name := range []string{"docker/haproxy/haproxy.cfg", "docker/prometheus/alerts.yml", "docs/reference/formats.md"} {
		if files[root+name] == "" {
			t.Errorf("%s is not packaged", name)
		}
	}
}

func TestLinksOfTheArchive(t *testing.T) {
	r, binary := testRelease(t)
	if err := r.archive(linux, binary, "sluice"); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(filepath.Join(r.to, "sluice.tar.gz"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	unzipped, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for archive := tar.NewReader(unzipped); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(archive)
		if _, twice := files[h.Name]; err != nil || twice {
			t.Fatalf("%s: %v, listed twice: %v", h.Name, err, twice)
		}
		files[h.Name] = string(data)
	}
	checkLinks(t, files, "sluice/")
}

func TestLinksOfThePackages(t *testing.T) {
	r, binary := testRelease(t)
	for _, format := range []string{"deb", "rpm"} {
		if err := r.pack(binary, "amd64", format); err != nil {
			t.Fatal(err)
		}
		info, err := r.packageInfo(binary, "amd64", format)
		if err == nil {
			err = nfpm.PrepareForPackager(info, format)
		}
		if err != nil {
			t.Fatal(err)
		}
		files := map[string]string{}
		for _, c := range info.Contents {
			if !strings.Contains(c.Type, "dir") {
				data, err := os.ReadFile(c.Source)
				if err != nil {
					t.Fatal(err)
				}
				files[c.Destination] = string(data)
			}
		}
		checkLinks(t, files, manualDir)
	}
}

func TestLinkToSourceCodeBecomesText(t *testing.T) {
	const page = "[a](a.md#x), [the `proof`](../limits/DESIGN.md#y), [b](#b), [c](https://example.com/c)"
	got := resolveLinks("docs/fleet.md", page, isForOperators)
	if want := "[a](a.md#x), the `proof` (`limits/DESIGN.md` in the source code), [b](#b), [c](https://example.com/c)"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
