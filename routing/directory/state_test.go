package directory

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/configs"
)

func fileConfig(tb testing.TB) *configs.Config {
	c := configs.Defaults()
	c.Limits.StateDir, c.Directory.File = tb.TempDir(), filepath.Join(tb.TempDir(), "tenants.csv")
	for _, id := range testBuckets {
		c.Buckets = append(c.Buckets, configs.Bucket{ID: id, Host: id})
	}
	return c
}

// write writes a file with a modification time old enough to count as completely written.
func write(tb testing.TB, path, text string) {
	tb.Helper()
	past := time.Now().Add(-time.Hour)
	if err := errors.Join(os.WriteFile(path, []byte(text), 0o600), os.Chtimes(path, past, past)); err != nil {
		tb.Fatal(err)
	}
}

func tenants(count int, bucket string) string {
	var b strings.Builder
	for i := range count {
		fmt.Fprintf(&b, "t%d,%s\n", i, bucket)
	}
	return b.String()
}

// advance writes the file, and reads and commits it.
func advance(tb testing.TB, s *State, c *configs.Config, text string) *State {
	tb.Helper()
	write(tb, c.Directory.File, text)
	next, err := s.Next(tb.Context(), c)
	if err != nil {
		tb.Fatal(err)
	}
	next.Commit(s, slog.New(slog.DiscardHandler))
	return next
}

func expect(t *testing.T, s *State, entries int, bucket, problem string) {
	t.Helper()
	got, _ := s.Mapping.Lookup("T0")
	if s.Mapping.Len() != entries || got != bucket || (s.Err == nil) != (problem == "") || !strings.Contains(fmt.Sprint(s.Err), problem) {
		t.Errorf("%d entries, t0 in %q, error %v; want %d, %q, %q", s.Mapping.Len(), got, s.Err, entries, bucket, problem)
	}
}

func TestLastGoodMappingStays(t *testing.T) {
	c := fileConfig(t)
	s := advance(t, nil, c, tenants(100, "b1"))
	if same := advance(t, s, c, "name;bucket\n"+strings.ReplaceAll(tenants(100, "B1"), ",", ";")); same.Mapping != s.Mapping {
		t.Error("the same content gives a new mapping")
	}
	s = advance(t, s, c, tenants(100, "b2"))
	for text, problem := range map[string]string{
		"":                 "no entries",
		tenants(100, "b9"): "line 1: unknown bucket",
		tenants(89, "b1"):  "11 of 100 names are missing",
		tenants(50, "NULL") + tenants(100, "b1")[len(tenants(50, "b1")):]: "50 of 100 names are missing",
	} {
		s = advance(t, s, c, text)
		expect(t, s, 100, "b2", problem)
		expect(t, advance(t, nil, c, text), 100, "b2", problem) // after a restart
	}
	s = advance(t, s, c, tenants(90, "b1"))
	expect(t, s, 90, "b1", "")
	c.Directory.MaxRemovedPercent = 100
	expect(t, advance(t, s, c, tenants(1, "b2")), 1, "b2", "")
}

func TestFileInAnotherEncodingStopsNoStart(t *testing.T) {
	c := fileConfig(t)
	advance(t, nil, c, tenants(2, "b1"))
	expect(t, advance(t, nil, c, tenants(2, "b1")+"m\xfcller,b1\n"), 2, "b1", "save the file as UTF-8")
	if err := CheckStart(t.Context(), c); err != nil {
		t.Errorf("got %v", err)
	}
}

func TestWarningsSince(t *testing.T) {
	c := fileConfig(t)
	clean := advance(t, nil, c, "acme,b1\n")
	suspect := advance(t, clean, c, "acme,b1\nm?ller,b1\n")
	for _, previous := range []*State{nil, clean} {
		if got := suspect.WarningsSince(previous); len(got) != 1 || !strings.Contains(got[0], "not a wildcard") {
			t.Errorf("the new warnings are %q", got)
		}
	}
	if got := advance(t, suspect, c, "acme,b1\nm?ller,b1\nother,b1\n").WarningsSince(suspect); got != nil {
		t.Errorf("%q is repeated", got)
	}
	if got := (*State)(nil).WarningsSince(suspect); got != nil {
		t.Errorf("a removed directory has the warnings %q", got)
	}
}

func TestSavedCopyIsForOneSource(t *testing.T) {
	c := fileConfig(t)
	s := advance(t, nil, c, tenants(3, "b1"))
	write(t, c.Directory.File, "")
	for name, change := range map[string]func(*configs.Config){
		"file": func(c *configs.Config) { c.Directory.File += ".other" },
		"key":  func(c *configs.Config) { c.Directory.Key = configs.DirectoryByUser },
	} {
		other := *c
		change(&other)
		for _, from := range []*State{nil, s} {
			if _, err := from.Next(t.Context(), &other); err == nil {
				t.Errorf("the mapping is used for another %s", name)
			}
		}
	}
	catalog := func(s configs.Secret) string { return fingerprint(configs.Directory{Query: "q", ConnectionString: s}) }
	if id := catalog("Server=a;Database=d;Password=1"); id != catalog("Server=a;Database=d;Password=2") || id == catalog("Server=b;Database=d;Password=1") || id == catalog("Server=a;Database=e;Password=1") {
		t.Error("a catalog must be identified by its server and database, not by its password")
	}
	(*State)(nil).Commit(s, nil)
	if left, _ := os.ReadDir(c.Limits.StateDir); len(left) > 0 {
		t.Errorf("%v is left after the directory was removed from the configuration", left)
	}
}

func TestUnusableSavedCopy(t *testing.T) {
	c := fileConfig(t)
	s := advance(t, nil, c, tenants(3, "b1"))
	good, err := os.ReadFile(s.location.Path)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		data []byte
		want string
	}{
		{good[:len(good)-len("1\tt0\n")], "damaged"},
		{bytes.Replace(good, []byte("1\tt0"), []byte("2\tt0"), 1), "damaged"},
		{bytes.Replace(good, []byte("1\tt0"), []byte("9\tt0"), 1), "damaged"},
		{bytes.Replace(good, []byte(`"version":1`), []byte(`"version":3`), 1), "format version is 3"},
		{bytes.Replace(good, []byte(s.id), []byte("x"), 1), "another source"},
	} {
		write(t, s.location.Path, string(tt.data))
		write(t, c.Directory.File, "")
		if err := CheckStart(t.Context(), c); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%q: %v", tt.data, err)
		}
		expect(t, advance(t, nil, c, tenants(2, "b2")), 2, "b2", "")
	}
}

func TestSavingIsRetried(t *testing.T) {
	c := fileConfig(t)
	c.Limits.StateDir = filepath.Join(c.Limits.StateDir, "missing")
	s := advance(t, nil, c, tenants(3, "b1"))
	expect(t, s, 3, "b1", "")
	if s.SaveErr == nil {
		t.Error("no error from saving")
	}
	if err := os.Mkdir(c.Limits.StateDir, 0o700); err != nil {
		t.Fatal(err)
	}
	if s = advance(t, s, c, tenants(3, "b1")); s.SaveErr != nil {
		t.Error(s.SaveErr)
	}
	expect(t, advance(t, nil, c, ""), 3, "b1", "no entries")
}

func TestFileThatIsBeingWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := fileConfig(t)
		if err := os.WriteFile(c.Directory.File, []byte(tenants(3, "b1")), 0o600); err != nil {
			t.Fatal(err)
		}
		done := make(chan error)
		go func() {
			_, err := Read(t.Context(), c)
			done <- err
		}()
		synctest.Wait() // the reader waits for the file to settle
		write(t, c.Directory.File, tenants(6, "b1"))
		if err := <-done; !errors.Is(err, errChanging) {
			t.Error(err)
		}
	})
}

// BenchmarkLoad reads, validates and saves 300,000 entries, as a first start does.
func BenchmarkLoad(b *testing.B) {
	c := fileConfig(b)
	for i := range 120 {
		c.Buckets = append(c.Buckets, configs.Bucket{ID: fmt.Sprintf("bucket-%03d", i)})
	}
	var text strings.Builder
	for i := range 300_000 {
		fmt.Fprintf(&text, "tenant_%06d,bucket-%03d\r\n", i, i%120)
	}
	var s *State
	b.ReportAllocs()
	for b.Loop() {
		s = advance(b, nil, c, text.String())
		_ = os.Remove(s.location.Path)
	}
	var with, without runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&with)
	runtime.KeepAlive(s)
	s = nil
	runtime.GC()
	runtime.ReadMemStats(&without)
	b.ReportMetric((float64(with.HeapAlloc)-float64(without.HeapAlloc))/1e6, "MB-retained")
}
