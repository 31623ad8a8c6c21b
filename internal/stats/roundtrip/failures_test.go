package roundtrip

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/internal/loglimit"
	"sluice.internal/sluice.git/tds"
)

func TestFailuresAreRateLimited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		counted := 0
		fs := NewFailures(slog.New(slog.NewTextHandler(&log, nil)), func(Purpose) { counted++ })
		want := func(lines int, text string) {
			t.Helper()
			if got := log.String(); strings.Count(got, "\n") != lines || !strings.Contains(got, text) {
				t.Errorf("want %d lines with %q, got\n%s", lines, text, got)
			}
			log.Reset()
		}
		lock := Failure{Purpose: Catalog, Database: "noisy", Err: &tds.ServerError{Number: 1222, Class: 16, Text: "Lock request time out"}}
		for range 100 {
			fs.Report(lock)
		}
		want(1, "Lock request time out")
		fs.Report(Failure{Purpose: Catalog, Database: "noisy", Err: io.EOF})
		want(1, "EOF")
		other := lock
		for i := range 2500 {
			other.Database = fmt.Sprint("tenant", i)
			fs.Report(other)
		}
		want(maxDatabases-1, "database=tenant0")
		refusal := Failure{Purpose: Catalog, Database: "master", Err: &tds.ServerError{Number: 40515}, Expected: true}
		fs.Report(refusal)
		want(1, "level=INFO")

		<-time.After(window)
		fs.Report(refusal)
		fs.Report(lock)
		want(1, "suppressed=2498")
		if counted != 2604 {
			t.Errorf("%d failures were counted", counted)
		}
	})
}

func TestKindsOfFailuresAreBounded(t *testing.T) {
	t.Parallel()
	fs := NewFailures(slog.New(slog.DiscardHandler), func(Purpose) {})
	for i := range int32(10 * loglimit.MaxKeys) {
		fs.Report(Failure{Purpose: Prepare, Err: &tds.ServerError{Number: i + 1}})
	}
	if fs.logLimiter.Len() > loglimit.MaxKeys+1 {
		t.Errorf("%d kinds", fs.logLimiter.Len())
	}
}

func TestClientDataIsNotLogged(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		purpose Purpose
		number  int32
		class   byte
		shown   bool
	}{
		{Prepare, 207, 16, false},
		{Setup, 102, 15, false},
		{Setup, 15664, 16, false},
		{RestoreValues, 245, 16, false},
		{Setup, 911, 16, true},
		{Catalog, 102, 15, true},
	} {
		got := Failure{Purpose: c.purpose, Err: &tds.ServerError{Number: c.number, Class: c.class, Text: "near 'secret'"}}.Describe()
		if strings.Contains(got, "secret") != c.shown || !strings.Contains(got, fmt.Sprint(c.number)) {
			t.Errorf("%v: %s", c, got)
		}
	}
}
