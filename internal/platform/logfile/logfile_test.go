package logfile

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
)

func TestRotationKeepsTheNewestLines(t *testing.T) {
	for name, rename := range map[string]func(string, string) error{
		"renamed": os.Rename, "held by a viewer": func(string, string) error { return os.ErrPermission },
	} {
		dir := t.TempDir()
		l := newFile(filepath.Join(dir, "a.log"), 4, 2)
		l.rename = rename
		for i := range 10 {
			if _, err := l.write(fmt.Appendln(nil, i)); err != nil {
				t.Fatal(err)
			}
		}
		l.close()
		var got []byte
		files, _ := filepath.Glob(filepath.Join(dir, "*"))
		for _, file := range files {
			text, _ := os.ReadFile(file)
			got = append(got, text...)
		}
		if len(files) != 3 || string(got) != "4\n5\n6\n7\n8\n9\n" {
			t.Errorf("%s: %q in %v", name, got, files)
		}
	}
}

func TestLoggingResumesAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "missing", "a.log")
		var reports []string
		w := Open(path, 1<<20, 1, func(problem string) { reports = append(reports, problem) })
		for range 2 {
			fmt.Fprintln(w, "lost")
			synctest.Wait()
		}
		if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
			t.Error(err)
		}
		fmt.Fprintln(w, strings.Repeat("x", maxPending))
		fmt.Fprintln(w, "kept")
		<-w.Close()
		if text, _ := os.ReadFile(path); string(text) != "kept\n" || len(reports) != 2 || !strings.HasSuffix(reports[1], ": 3") {
			t.Errorf("log %q, reports %q", text, reports)
		}
	})
}
