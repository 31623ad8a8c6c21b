package storedcode

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/tds"
)

// BenchmarkCorpus analyzes every procedure in the .sql files under each directory in
// SLUICE_SQL_CORPUS (a list like PATH), on a cold cache. Each directory is one database.
//
//	SLUICE_SQL_CORPUS=/src/a:/src/b go test ./analysis/storedcode -run - -bench Corpus -benchtime 3x
//
// peak-MB is the largest live heap on top of the fake server's own, sampled at every query.
// The other figures are the shares of procedures that pin their callers, by reason.
func BenchmarkCorpus(b *testing.B) {
	directories := filepath.SplitList(os.Getenv("SLUICE_SQL_CORPUS"))
	if len(directories) == 0 {
		b.Skip("SLUICE_SQL_CORPUS names no directory of .sql files")
	}
	for _, directory := range directories {
		b.Run(filepath.Base(directory), func(b *testing.B) {
			srv, calls, size := loadCorpus(b, directory)
			analyze := func() (bytes int, pins map[string]int) {
				r := &rig{srv, b, new(Library)}
				defer r.close()
				k, pins := r.app("db"), map[string]int{}
				for _, call := range calls {
					k.Read(k.prepare(call).Unread())
					v := k.prepare(call)
					for _, r := range slices.Compact(slices.Sorted(slices.Values(v.Reasons()))) {
						pins[r.String()]++
					}
					if len(v.Reasons()) > 0 {
						pins["pinned"]++
					}
				}
				return r.lib.cache().Bytes(), pins
			}
			before, peak := liveHeap(), 0.0
			srv.set(faults{fails: func(query) error {
				peak = max(peak, liveHeap())
				return nil
			}})
			cached, pins := analyze()
			queries := srv.count("")
			srv.set(faults{})
			for b.Loop() {
				analyze()
			}
			b.ReportMetric(float64(len(calls)), "procedures")
			b.ReportMetric(float64(size)/1e6, "MB")
			b.ReportMetric(b.Elapsed().Seconds()*1e3/float64(b.N)/(float64(size)/1e6), "ms/MB")
			b.ReportMetric(peak-before, "peak-MB")
			b.ReportMetric(float64(cached)/1e6, "cache-MB")
			b.ReportMetric(float64(queries), "queries")
			for reason, n := range pins {
				b.ReportMetric(100*float64(n)/float64(len(calls)), "%"+reason)
			}
		})
	}
}

func liveHeap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc) / 1e6
}

var batchSeparator = regexp.MustCompile(`(?im)^[ \t]*GO[ \t;]*\r?$`)

// loadCorpus returns a server with the modules under a directory, a call of each procedure,
// and the size of all definitions.
func loadCorpus(b *testing.B, directory string) (srv *server, calls []string, size int) {
	objects := map[[3]string]object{}
	err := filepath.WalkDir(directory, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.EqualFold(filepath.Ext(path), ".sql") {
			return err
		}
		data, err := os.ReadFile(path)
		text := strings.TrimPrefix(string(data), "\ufeff")
		if utf16, ok := bytes.CutPrefix(data, []byte{0xFF, 0xFE}); ok {
			text = tds.DecodeUTF16(utf16)
		}
		for _, batch := range batchSeparator.Split(text, -1) {
			if o, ok := parseModule(batch); ok {
				objects[[3]string{o.kind, o.schema, o.name}] = o
			}
		}
		return err
	})
	if err != nil || len(objects) == 0 {
		b.Fatalf("%d modules: %v", len(objects), err)
	}
	srv = newServer()
	for _, o := range objects {
		srv.create("db", o)
		if size += len(o.text); o.kind == "P" {
			calls = append(calls, "EXEC "+sqlquote.Name(o.schema)+"."+sqlquote.Name(o.name))
		}
	}
	slices.Sort(calls)
	return srv, calls, size
}

// parseModule reads the header of a batch that creates or alters a module.
func parseModule(batch string) (o object, ok bool) {
	s := statement.NewScanner(utf16Of(batch))
	if !s.Next() || !s.IsWord("CREATE") && !s.IsWord("ALTER") {
		return o, false
	}
	for s.Next() && (s.IsWord("OR") || s.IsWord("ALTER")) {
	}
	kinds := map[string]string{"PROC": "P", "PROCEDURE": "P", "TRIGGER": "TR", "VIEW": "V", "FUNCTION": "FN"}
	name := func() (schema, name string) {
		schema = "dbo"
		for s.Next() {
			if name = tds.DecodeUTF16(s.Name()); !s.Next() || !s.Is('.') {
				break
			}
			schema = name
		}
		return schema, name
	}
	o.kind, o.text = kinds[strings.ToUpper(tds.DecodeUTF16(s.Word()))], batch
	if o.schema, o.name = name(); o.kind == "TR" {
		o.schema, o.on = name()
	}
	return o, o.kind != "" && o.name != "" && o.name[0] != '#'
}
