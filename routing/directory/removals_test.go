package directory

import (
	"bytes"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/rules"
)

func expectMissing(t *testing.T, m *Mapping, names ...string) {
	t.Helper()
	if got := m.MissingNames(); !slices.Equal(got, names) {
		t.Errorf("missing names: %q, want %q", got, names)
	}
}

func TestWhichRemovalsAreHeld(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*configs.Config)
		held   []string
	}{
		"refused":         {func(*configs.Config) {}, nil},
		"default_bucket":  {func(c *configs.Config) { c.DefaultBucket = "b1" }, []string{"b12", "closed", "müller"}},
		"the same server": {func(c *configs.Config) { c.DefaultBucket, c.Buckets[1].Host = "b1", "B1" }, []string{"closed"}},
		"lists":           {func(c *configs.Config) { c.Buckets[0].Databases = []string{"MÜLLER", "one"} }, []string{"müller"}},
		"a list before default_bucket": {func(c *configs.Config) {
			c.DefaultBucket, c.Buckets[1].Databases = "b1", []string{"müller", "b12"}
		}, []string{"closed"}},
		"users, with any listed database": {func(c *configs.Config) {
			c.Directory.Key, c.Buckets[1].Databases = configs.DirectoryByUser, []string{"shop"}
		}, []string{"closed", "one"}},
		"a server name that is a bucket": {func(c *configs.Config) { c.Directory.Key = configs.DirectoryByServerName }, []string{"b12"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := fileConfig(t)
			tt.change(c)
			before := advance(t, nil, c, "t0,b1\none,b1\nMüller,b2\nb12,b2\nclosed,\n")
			s := advance(t, before, c, "t0,b2\n")
			expect(t, s, 1, "b2", "")
			expectMissing(t, s.Mapping, tt.held...)
			for _, name := range tt.held {
				want, _ := before.Mapping.Lookup(name)
				if got, found := s.Mapping.Lookup(name); got != want || !found {
					t.Errorf("%s is in %q (found: %v), want %q", name, got, found, want)
				}
			}
		})
	}
}

func TestMissingNamesLastUntilTheyReturnOrAreConfirmed(t *testing.T) {
	c := fileConfig(t)
	c.DefaultBucket = "b1"
	s := advance(t, nil, c, tenants(5, "b2"))
	write(t, c.Directory.File, tenants(2, "b2"))
	predicted, err := Preview(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	expectMissing(t, predicted, "t2", "t3", "t4")
	s = advance(t, s, c, tenants(2, "b2"))
	if again := advance(t, s, c, tenants(2, "b2")); again.Mapping != s.Mapping {
		t.Error("the same content gives a new mapping")
	}
	for _, text := range []string{tenants(2, "b2"), ""} { // restarts, with and without the source
		expectMissing(t, advance(t, nil, c, text).Mapping, "t2", "t3", "t4")
	}
	if _, err := advance(t, s, c, "").Confirm(Confirmation{Count: 3}); err == nil {
		t.Error("removals were confirmed without the source")
	}
	s = advance(t, s, c, tenants(3, "b2"))
	expectMissing(t, s.Mapping, "t3", "t4")
	for _, wrong := range []Confirmation{{Count: 3}, {Name: "t2"}} {
		if _, err := s.Confirm(wrong); err == nil {
			t.Errorf("%+v was accepted", wrong)
		}
	}
	for _, step := range []struct {
		Confirmation
		left    []string
		version string
	}{{Confirmation{Name: "T4"}, []string{"t3"}, "2"}, {Confirmation{Count: 1}, nil, "1"}, {Confirmation{Count: 1}, nil, "1"}} {
		next, err := s.Confirm(step.Confirmation)
		if err != nil {
			t.Fatal(err)
		}
		next.Commit(s, slog.New(slog.DiscardHandler))
		s = next
		expectMissing(t, advance(t, nil, c, tenants(3, "b2")).Mapping, step.left...)
		if saved, err := os.ReadFile(s.location.Path); err != nil || !bytes.HasPrefix(saved, []byte(`{"version":`+step.version)) {
			t.Errorf("saved copy: %s, %v", saved, err)
		}
	}
}

func TestMissingNamesSurviveChangesOfTheConfiguration(t *testing.T) {
	c := fileConfig(t)
	c.DefaultBucket = "b1"
	s := advance(t, nil, c, "t0,b1\nacme,b12\n")
	c.Directory.File += ".other"
	c.Buckets = c.Buckets[:2]
	s = advance(t, s, c, "t0,b1\n")
	for _, s := range []*State{s, advance(t, nil, c, "t0,b1\n")} {
		if d := rules.NewRouter(c).Route(configs.Login{Database: "acme"}, s.Lookup()); d.Bucket != "" {
			t.Errorf("a name whose bucket was removed goes to %s", d.Bucket)
		}
	}
	c.DefaultBucket = ""
	expectMissing(t, advance(t, s, c, "t0,b1\n").Mapping)
}

func TestPreviewRejectsWhatAReloadRejects(t *testing.T) {
	c := fileConfig(t)
	s := advance(t, nil, c, tenants(100, "b1"))
	write(t, c.Directory.File, tenants(50, "b1"))
	if _, err := Preview(t.Context(), c); err == nil || !strings.Contains(err.Error(), "50 of 100 names are missing") {
		t.Error(err)
	}
	write(t, s.location.Path, "damaged")
	if m, err := Preview(t.Context(), c); err != nil || len(m.Warnings) != 1 || !strings.Contains(m.Warnings[0], "were not checked") {
		t.Errorf("%+v, %v", m, err)
	}
}
