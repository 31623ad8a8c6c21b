package directory

import (
	"os"
	"testing"

	"sluice.internal/sluice.git/configs"
)

// releasedConfig is the configuration with which the saved copy in testdata was written.
func releasedConfig(t *testing.T) *configs.Config {
	c := fileConfig(t)
	c.Proxy.InstanceID, c.Directory.File = "node-1", "/nonexistent/tenants.csv"
	return c
}

// Release 0.3.1 wrote the saved copy in testdata and chose its file name. Never
// regenerate the file.
func TestReleasedCopyStartsANode(t *testing.T) {
	c := releasedConfig(t)
	// A node accepts only a copy that its own user owns, and the checkout may belong to another user.
	if err := os.CopyFS(c.Limits.StateDir, os.DirFS("testdata/0.3.1")); err != nil {
		t.Fatal(err)
	}
	s, err := (*State)(nil).Next(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	expect(t, s, 4, "b1", "tenants.csv")
	for name, want := range map[string]string{"MÜLLER GmbH": "b2", "shop": "b12", "closed": ""} {
		if got, found := s.Mapping.Lookup(name); got != want || !found {
			t.Errorf("%s is in %q (listed: %v), want %q", name, got, found, want)
		}
	}
}

func TestReleasedCopyProtectsItsNames(t *testing.T) {
	c := releasedConfig(t)
	c.DefaultBucket = "b1"
	if err := os.CopyFS(c.Limits.StateDir, os.DirFS("testdata/0.3.1")); err != nil {
		t.Fatal(err)
	}
	s, err := (*State)(nil).Next(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	c.Directory.File = fileConfig(t).Directory.File
	expectMissing(t, advance(t, s, c, "t0,b1\nclosed,\n").Mapping, "müller gmbh", "shop")
}

// Earlier releases wrote these saved copies in format version 2, with an unconfirmed
// removal. Never regenerate the files.
func TestReleasedCopyKeepsItsRemovals(t *testing.T) {
	for _, release := range []string{"0.4.0", "0.5.0"} {
		c := releasedConfig(t)
		c.DefaultBucket = "b1"
		if err := os.CopyFS(c.Limits.StateDir, os.DirFS("testdata/"+release)); err != nil {
			t.Fatal(err)
		}
		s, err := (*State)(nil).Next(t.Context(), c)
		if err != nil {
			t.Fatalf("%s: %v", release, err)
		}
		expectMissing(t, s.Mapping, "shop")
		if got, _ := s.Mapping.Lookup("shop"); got != "b12" {
			t.Errorf("%s: shop is in %q", release, got)
		}
	}
}
