package directory

import (
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func TestOnlyChangedRowsAreParsed(t *testing.T) {
	c, text := fileConfig(t), tenants(1000, "b1")
	s := advance(t, nil, c, text)
	for _, step := range []struct {
		name, text string
		parsed     int
	}{
		{"unchanged", text, 0},
		{"sign-up", text + "new,b2\n", 1},
		{"move", strings.Replace(text, "t500,b1", "t500,b2", 1), 1},
		{"removal", strings.Replace(text, "t500,b1\n", "", 1), 1}, // the row that follows it
		{"another format", strings.ReplaceAll(text, ",", ";"), 1000},
		{"sign-up in that format", "new;b2\n" + strings.ReplaceAll(text, ",", ";"), 1},
		{"a column that must be checked", "name,bucket,catalog\n" + text, 1000},
		{"unchanged with that column", "name,bucket,catalog\n" + text, 0},
	} {
		if s = advance(t, s, c, step.text); s.Err != nil || s.latest.parsed != step.parsed {
			t.Errorf("%s: %d rows were parsed, want %d; %v", step.name, s.latest.parsed, step.parsed, s.Err)
		}
	}
}

func TestUnchangedQueryIsNotParsed(t *testing.T) {
	server, err := sandbox.Start(sandbox.Options{Logins: map[string]sandbox.Login{"sa": {Password: "hunter2"}}, Databases: []string{"catalog"}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Close() }()
	c := catalogConfig(t, server.Addr(), "hunter2")
	var s *State
	for _, want := range []int{1, 0} {
		if s, err = s.Next(t.Context(), c); err != nil || s.Mapping.Len() != 1 || s.latest.parsed != want {
			t.Fatalf("%+v, %v; want %d parsed rows", s, err, want)
		}
	}
}

func TestChangeWithTheSameSizeAndTimeIsRead(t *testing.T) {
	c := fileConfig(t)
	s := advance(t, nil, c, "t0,b1\n")
	write(t, c.Directory.File, "t0,b2\n")
	if err := os.Chtimes(c.Directory.File, time.Time{}, s.file.ModTime()); err != nil {
		t.Fatal(err)
	}
	s, err := s.Next(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	expect(t, s, 1, "b2", "")
}

// Whatever was read before, a read gives the mapping or the error of a first read.
func TestEarlierReadsDoNotMatter(t *testing.T) {
	shared := 0
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 1))
		row := func() string {
			forms := []string{"t%d,%s,", "T%d, %s,x", "\"t%d\",%s,\"a\nt1,b2,\n\"", "mü%d,%s,", "t%d?,%s,", "#%d %s"}
			return fmt.Sprintf(forms[max(rng.IntN(20)-14, 0)], rng.IntN(3000), []string{"b1", "b2", "b12", "NULL"}[rng.IntN(4)])
		}
		var lines []string
		for i := range 200 {
			lines = append(lines, fmt.Sprintf("t%d,b1,", i))
		}
		var earlier *Mapping
		for range 60 {
			edited := slices.Clone(lines)
			for range rng.IntN(4) {
				switch i, j := rng.IntN(len(edited)), rng.IntN(len(edited)); rng.IntN(5) {
				case 0:
					edited = slices.Delete(edited, i, i+1)
				case 1:
					edited[i], edited[j] = edited[j], edited[i]
				case 2:
					edited[i] = strings.Replace(edited[i], "b1,", "b2,", 1)
				case 3:
					edited = slices.Insert(edited, i, strings.Replace(edited[j], "b1,", "b2,", rng.IntN(2)))
				default:
					edited = slices.Insert(edited, i, row())
				}
			}
			text := "name,bucket,note\n" + strings.Join(edited, "\n") + "\n"
			text = strings.ReplaceAll(text, "\n", []string{"\n", "\n", "\r\n", "\r", "\r\r\n", "\x1a\n\ufeff"}[rng.IntN(6)])
			text = text[:len(text)-max(rng.IntN(20)-15, 0)]
			want, wantErr := parseCSV(strings.NewReader(text), configs.DirectoryByDatabase, testBuckets, nil)
			got, err := parseCSV(strings.NewReader(text), configs.DirectoryByDatabase, testBuckets, earlier)
			if fmt.Sprint(err) != fmt.Sprint(wantErr) {
				t.Fatalf("seed %d: got %v, want %v", seed, err, wantErr)
			} else if err != nil {
				continue
			}
			if !maps.Equal(contents(got), contents(want)) || got.Len() != want.Len() || !slices.Equal(got.counts, want.counts) || !slices.Equal(got.Warnings, want.Warnings) {
				t.Fatalf("seed %d: the mappings differ for %q", seed, text)
			}
			if earlier != nil && got.base == earlier.base {
				shared++
				if got.changesFrom(earlier) != want.changesFrom(earlier) || !maps.Equal(maps.Collect(earlier.ChangedIn(got)), maps.Collect(earlier.ChangedIn(want))) {
					t.Fatalf("seed %d: the changes differ for %q", seed, text)
				}
			}
			lines, earlier = edited, got
		}
	}
	if shared == 0 {
		t.Error("no read shared rows with an earlier one")
	}
}

func TestSignUpsAreAppendedToTheSavedCopy(t *testing.T) {
	c := fileConfig(t)
	s := advance(t, nil, c, tenants(100, "b1"))
	step := func(text string, appended bool) {
		t.Helper()
		before, _ := os.Open(s.location.Path) // an open file keeps its identity from being reused
		old, _ := before.Stat()
		if runtime.GOOS == "windows" { // it could not be replaced
			before.Close()
		}
		defer before.Close()
		s = advance(t, s, c, text)
		now, _ := os.Stat(s.location.Path)
		saved, _, err := loadSaved(s.location.Path, s.id, false)
		if err != nil || !maps.Equal(contents(saved), contents(s.Mapping)) || os.SameFile(old, now) != appended {
			t.Fatalf("appended: %v, want %v; %v", os.SameFile(old, now), appended, err)
		}
	}
	step(tenants(101, "b1"), true)
	step("first,b2\n"+tenants(102, "b1"), true)
	step("first,b1\n"+tenants(103, "b1"), false)
	step(tenants(104, "b1"), false)

	// A crash has interrupted an append, or another process has written the file.
	good, err := os.ReadFile(s.location.Path)
	if err != nil {
		t.Fatal(err)
	}
	write(t, s.location.Path, string(good)+"1\tt104\n1\tt1")
	if saved, _, err := loadSaved(s.location.Path, s.id, false); err != nil || saved.Len() != 104 {
		t.Errorf("after an interrupted append: %v", err)
	}
	step(tenants(105, "b1"), false)
}

// The source and the saved copy are both processed in blocks of 64 KiB.
func TestChangesInALargeFile(t *testing.T) {
	c, text := fileConfig(t), tenants(30_000, "b1")
	s := advance(t, nil, c, text)
	text = strings.NewReplacer("t9000,b1\n", "", "t20000,b1", "t20000,b2").Replace(text)
	s = advance(t, s, c, text)
	if s.changes != (Changes{Moved: 1, Removed: 1}) || s.latest.parsed != 2 {
		t.Errorf("%+v after parsing %d rows; %v", s.changes, s.latest.parsed, s.Err)
	}
	if saved, _, err := loadSaved(s.location.Path, s.id, false); err != nil || !maps.Equal(contents(saved), contents(s.Mapping)) {
		t.Errorf("the saved copy differs; %v", err)
	}
	s = advance(t, s, c, text+"t25000,b2\n")
	if want := `line 30000: "t25000" is mapped to bucket "b2", but line 25000 maps`; !strings.Contains(fmt.Sprint(s.Err), want) {
		t.Errorf("got %v, want %s", s.Err, want)
	}
}

// BenchmarkChange reads, compares and saves a file of 300,000 names after each change.
func BenchmarkChange(b *testing.B) {
	for _, kind := range []string{"none", "sign-up", "removal", "100 moves"} {
		b.Run(kind, func(b *testing.B) {
			c, text := largeDirectory(b)
			const width = len("tenant_000000,bucket-000\n")
			s, n := advance(b, nil, c, string(text)), 0
			for b.Loop() {
				b.StopTimer()
				switch n++; kind {
				case "sign-up":
					text = fmt.Appendf(text, "signup_%06d,bucket-001\n", n)
				case "removal":
					text = text[width:]
				case "100 moves":
					for i := range 100 {
						copy(text[(i*3000+n%3000+1)*width-4:], "007")
					}
				}
				write(b, c.Directory.File, string(text))
				runtime.GC()
				b.StartTimer()
				next, err := s.Next(b.Context(), c)
				if err != nil || next.Err != nil {
					b.Fatal(next, err)
				}
				next.Commit(s, slog.New(slog.DiscardHandler))
				s = next
			}
		})
	}
}

// BenchmarkStart does what an upgrade does with a file of 300,000 names that has a saved copy.
func BenchmarkStart(b *testing.B) {
	c, text := largeDirectory(b)
	advance(b, nil, c, string(text))
	for b.Loop() {
		if err := CheckStart(b.Context(), c); err != nil {
			b.Fatal(err)
		}
		text = text[len("tenant_000000,bucket-000\n"):]
		advance(b, nil, c, string(text))
	}
}

func largeDirectory(b *testing.B) (c *configs.Config, text []byte) {
	b.Helper()
	c = fileConfig(b)
	for i := range 120 {
		c.Buckets = append(c.Buckets, configs.Bucket{ID: fmt.Sprintf("bucket-%03d", i)})
	}
	for i := range 300_000 {
		text = fmt.Appendf(text, "tenant_%06d,bucket-%03d\n", i, i%120)
	}
	return c, text
}
