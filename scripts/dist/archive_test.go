package main

import (
	"archive/zip"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

var linux, windows = target{"linux", "amd64"}, target{"windows", "amd64"}

func archiveBytes(t *testing.T, r release, platform target, binary, extension string) []byte {
	t.Helper()
	if err := r.archive(platform, binary, "top"); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(filepath.Join(r.to, "top"+extension))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestWindowsArchive(t *testing.T) {
	r, binary := testRelease(t)
	data := archiveBytes(t, r, windows, binary, ".zip")
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	files, folded := map[string]string{}, map[string]bool{}
	var besidesManual []string
	for _, f := range archive.File {
		name, inFolder := strings.CutPrefix(f.Name, "top/")
		if !inFolder || strings.ContainsAny(name, `<>:"\|?*`) || folded[strings.ToLower(name)] {
			t.Errorf("%s is outside the folder, or is not a valid and unique name on Windows", f.Name)
		}
		if !f.Modified.Equal(r.time) {
			t.Errorf("%s has the time %v, want %v", name, f.Modified, r.time)
		}
		content, err := f.Open()
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(content)
		if err != nil {
			t.Fatal(err)
		}
		files[name], folded[strings.ToLower(name)] = string(text), true
		if !slices.ContainsFunc(r.manual, func(page [2]string) bool { return page[1] == name }) {
			besidesManual = append(besidesManual, name)
		}
	}
	if want := []string{"sluice.exe", "configs/proxy.yaml", "configs/buckets.yaml", "share/sluice.ps1"}; !slices.Equal(besidesManual, want) {
		t.Errorf("besides the manual, the archive has %q, want %q", besidesManual, want)
	}
	checkLinks(t, files, "")
}

// The two builds differ in their temporary folders, file times and time zone.
func TestArchivesAreReproducible(t *testing.T) {
	first, firstBinary := testRelease(t)
	second, secondBinary := testRelease(t)
	second.time = second.time.In(time.FixedZone("", 5*60*60))
	if err := os.Chtimes(secondBinary, time.Time{}, time.Unix(1, 0)); err != nil {
		t.Fatal(err)
	}
	for platform, extension := range map[target]string{linux: ".tar.gz", windows: ".zip"} {
		if !bytes.Equal(archiveBytes(t, first, platform, firstBinary, extension), archiveBytes(t, second, platform, secondBinary, extension)) {
			t.Errorf("the %s archives differ", extension)
		}
	}
}

func TestPlatformLists(t *testing.T) {
	got, err := parseTargets("linux/amd64, windows/amd64 darwin/arm64")
	if want := []target{linux, windows, {"darwin", "arm64"}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v (%v), want %v", got, err, want)
	}
	for _, list := range []string{"", "windows", "windows/", "plan9/amd64"} {
		if got, err := parseTargets(list); err == nil {
			t.Errorf("%q was accepted as %v", list, got)
		}
	}
}
