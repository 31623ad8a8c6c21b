package terminal

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestColorOnlyOnTerminalsThatWantIt(t *testing.T) {
	for _, c := range []struct {
		env     map[string]string
		escapes bool
		want    string
	}{
		{nil, true, "\x1b[31mx\x1b[0m"},
		{map[string]string{"NO_COLOR": "1"}, true, "x"},
		{map[string]string{"TERM": "dumb"}, true, "x"},
		{nil, false, "x"},
	} {
		s := describe(0, 0, c.escapes, func(name string) string { return c.env[name] })
		if got := s.Paint(Red, "x"); got != c.want || s.Width != 80 {
			t.Errorf("%v, escapes %v: %q at width %d, want %q at 80", c.env, c.escapes, got, s.Width, c.want)
		}
	}
}

func TestFilesAndBuffersAreNotTerminals(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if file, buffer := Detect(f), Detect(&strings.Builder{}); file != (Screen{}) || buffer != (Screen{}) {
		t.Errorf("file: %+v, buffer: %+v", file, buffer)
	}
}
