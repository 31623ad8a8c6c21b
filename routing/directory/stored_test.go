package directory

import (
	"bytes"
	"maps"
	"os"
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
)

// Never regenerate the files in testdata; internal/testing/releasetest/DESIGN.md says how they were made.
func TestReleasedCopiesOpenWhole(t *testing.T) {
	saved := func(b []byte) (*Mapping, time.Time, error) {
		return decodeMapping(bytes.NewReader(b), "a1d0793123abdb97a3f636ad0c942ed936c91b7f7672eed6093c4e28052804bd")
	}
	inRedis := func(b []byte) (*Mapping, time.Time, error) { return decodeExport(b, configs.Defaults().Directory.Key) }
	miller := configs.FoldName("MÜLLER GmbH")
	afterRemoval := map[string]string{miller: "new", "closed": "", "app1": "new", "shop": "new", "added": "new"}
	for _, c := range []struct {
		file           string
		decode         func([]byte) (*Mapping, time.Time, error)
		names, missing map[string]string
	}{
		{"appended.directory", saved, map[string]string{miller: "new", "closed": "", "app1": "old", "shop": "new", "added": "new"}, nil},
		{"removal.directory", saved, afterRemoval, map[string]string{"shop": "new"}},
		{"redis-directory", inRedis, afterRemoval, map[string]string{"shop": "new"}},
	} {
		b, err := os.ReadFile("testdata/0.19.0/" + c.file)
		if err != nil {
			t.Fatal(err)
		}
		m, read, err := c.decode(b)
		if err != nil {
			t.Fatalf("%s: %v", c.file, err)
		}
		if names := maps.Collect(m.All); !maps.Equal(names, c.names) || !maps.Equal(m.missing, c.missing) || read.Format(time.DateOnly) != "2027-01-05" {
			t.Errorf("%s has %v, lacks %v, and was read at %v", c.file, names, m.missing, read)
		}
	}
}
