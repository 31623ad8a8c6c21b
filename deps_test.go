package sluice_test

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "sluice.internal/sluice.git"

// rule limits which packages of this module the packages in and below a folder
// may import, directly or indirectly. Tests may import more.
type rule struct {
	folder  string
	only    []string // the only folders of this module that may be imported; nil means no restriction
	never   []string
	stdOnly bool
}

var (
	sessionServices = []string{"actors/session/internal/console", "actors/session/internal/sessionpool", "actors/session/txpool"}
	sessionIO       = append([]string{"actors/session/internal/client", "actors/session/internal/login", "actors/session/internal/relay"}, sessionServices...)
)

// rules are import restrictions that go beyond the layers in
// docs/dev/architecture.md.
var rules = []rule{
	{folder: "tds", only: []string{"tds"}, stdOnly: true},
	{folder: "actors/actor", only: []string{"actors/actor"}, stdOnly: true},
	{folder: "configs", only: []string{"configs"}},
	{folder: "gossip", only: []string{"gossip"}},
	{folder: "sandbox", only: []string{"sandbox", "internal", "tds"}},
	{folder: "actors", never: []string{"configs"}},
	{folder: "backend", never: []string{"configs"}},
	{folder: "analysis", never: []string{"configs"}},
	{folder: "observation", never: []string{"configs"}},
	{folder: "actors/queue", never: []string{"actors/session", "actors/bucket", "backend"}},
	{folder: "actors/bucket", never: []string{"actors/session", "actors/keeper"}},
	{folder: "actors/bucket/logins", never: []string{"actors/actor", "actors/queue"}},
	{folder: "actors/session", never: []string{"actors/keeper"}},
	{folder: "actors/session/internal/client", never: sessionServices},
	{folder: "actors/session/txpool", never: []string{"actors/session/internal/sessionpool"}},
	{folder: "actors/session/txpool/clientrecovery", never: sessionIO},
	{folder: "actors/session/txpool/clientstate", never: sessionIO},
	{folder: "actors/session/txpool/deferred", never: sessionIO},
	{folder: "actors/session/internal/drain", never: sessionIO},
	{folder: "actors/session/internal/driver", only: []string{"tds"}},
	{folder: "actors/session/internal/gate", only: []string{"actors/session/internal/gate"}, stdOnly: true},
	{folder: "actors/session/txpool/forecast", never: sessionIO},
	{folder: "actors/session/txpool/lastvalues", never: sessionIO},
	{folder: "actors/session/internal/phase", only: []string{"actors/session/internal/phase"}, stdOnly: true},
	{folder: "actors/session/internal/pins", never: sessionIO},
	{folder: "actors/session/txpool/loginvalues", never: sessionIO},
	{folder: "actors/session/txpool/query", never: sessionIO},
	{folder: "actors/session/txpool/serversession", never: sessionIO},
	{folder: "actors/session/internal/report", never: sessionIO},
	{folder: "actors/session/internal/response", only: []string{"tds"}},
	{folder: "actors/session/txpool/serverstate", never: sessionIO},
	{folder: "actors/session/internal/tablestore", never: sessionIO},
	{folder: "actors/session/internal/timeout", never: sessionIO},
	{folder: "actors/session/txpool/idlepolicy", never: sessionIO},
	{folder: "actors/session/txpool/txstate", never: sessionIO},
	{folder: "actors/session/internal/usage", never: sessionIO},
	{folder: "actors/session/internal/watch", only: []string{"actors/session/internal/watch"}, stdOnly: true},
	{folder: "actors/keeper", never: []string{"actors/session", "gossip"}},
	{folder: "analysis/prepared", only: []string{"tds", "internal/passed", "analysis/utf16word", "internal/sqlquote", "analysis/readonly", "analysis/statement", "analysis/prepared"}},
	{folder: "internal/refusal", only: []string{"tds", "internal/refusal"}},
	{folder: "analysis/storedcode", only: []string{"tds", "internal/passed", "analysis/utf16word", "internal/sqlquote", "analysis/readonly", "analysis/statement", "internal/retry", "analysis/storedcode", "internal/stats/roundtrip", "internal/loglimit", "internal/panics", "internal/coderisk", "internal/wait", "internal/refusal"}},
	{folder: "analysis/statement", only: []string{"tds", "internal/passed", "analysis/utf16word", "internal/sqlquote", "analysis/readonly", "analysis/statement"}},
	{folder: "actors/session/conversion", only: []string{"actors/session/conversion"}, stdOnly: true},
	{folder: "analysis/inspect/blocking", only: []string{"analysis/inspect/blocking"}, stdOnly: true},
	{folder: "analysis/inspect/lockqueue/policy", only: []string{"analysis/inspect/blocking"}, stdOnly: true},
	{folder: "internal/panics", only: []string{"internal/panics"}, stdOnly: true},
	{folder: "actors/queue/patience", only: []string{"actors/queue/patience"}, stdOnly: true},
	{folder: "internal/retry", only: []string{"internal/retry"}, stdOnly: true},
	{folder: "analysis/utf16word", only: []string{"analysis/utf16word"}, stdOnly: true},
	{folder: "analysis/readonly", only: []string{"analysis/readonly"}, stdOnly: true},
	{folder: "internal/passed", only: []string{"internal/passed"}, stdOnly: true},
	{folder: "auth/entra", only: []string{"tds", "auth/credential", "auth/entra"}, stdOnly: true},
	{folder: "auth/credential", only: []string{"tds", "auth/credential"}, stdOnly: true},
	{folder: "auth/kerberos", only: []string{"tds", "internal/passed", "auth/credential", "auth/kerberos"}},
	{folder: "internal/netio/rawio", only: []string{"internal/netio/rawio"}, stdOnly: true},
	{folder: "internal/indexheap", only: []string{"internal/indexheap"}, stdOnly: true},
	{folder: "internal/stats/tenantstats", only: []string{"internal/indexheap", "internal/stats/tenantstats"}, stdOnly: true},
	{folder: "auth/keytabs", only: []string{"internal/platform/fileaccess", "configs", "tds", "internal/passed", "auth/credential", "auth/kerberos"}},
	{folder: "routing/directory", never: []string{"actors/session", "actors/bucket", "gossip", "limits"}},
	{folder: "cmd/node/node", never: []string{"cmd/node/cli"}},
	{folder: "cmd/node/upgrade", never: []string{"cmd/node/cli", "cmd/node/node", "admin/web"}},
	{folder: "admin/web", never: []string{"admin/console"}},
	{folder: "admin/status", never: []string{"admin/telemetry", "admin/web", "admin/console"}},
	{folder: "admin/telemetry", never: []string{"admin/web", "admin/console"}},
	{folder: "admin/console", never: []string{"admin/telemetry", "admin/web"}},
}

// importers maps a folder to the only folders that may import it directly.
var importers = map[string][]string{
	"sandbox":                     {"cmd", "sandbox", "scripts/rig", "scripts/internal/scripted", "scripts/mission", "scripts/overload", "scripts/tenants"},
	"internal/testing/testdriver": {"cmd/node/testing/nodetest"},
	"internal/testing/testleak":   {"cmd/node/testing/nodetest"},
	"internal/testing/testwait":   {"cmd/node/testing/nodetest", "internal/testing/realmtest", "internal/testing/testredis"},
	"internal/testing/testredis":  {},
	"internal/testing/queryfault": {},
	"internal/testing/realmtest":  {}, // only tests may import it
	"internal/testing/testnet":    {"cmd/node/testing/nodetest"},
	"auth/kerberos/kerberostest":  {"cmd/node/testing/nodetest"},
	"scripts":                     {"cmd/loadgen", "scripts"},
}

type listedPackage struct {
	ImportPath string
	Standard   bool
	Imports    []string
	Deps       []string
}

// packages lists our packages and everything they need, without tests.
func packages(t *testing.T) map[string]listedPackage {
	t.Helper()
	out, err := exec.Command("go", "list", "-deps", "-json=ImportPath,Standard,Imports,Deps", "./...").Output()
	if err != nil {
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			t.Fatalf("go list: %v\n%s", err, exit.Stderr)
		}
		t.Fatal(err)
	}
	all := map[string]listedPackage{}
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listedPackage
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all[p.ImportPath] = p
	}
}

// moduleFolder returns the folder of a package of this module.
func moduleFolder(path string) (folder string, ok bool) {
	return strings.CutPrefix(path, module+"/")
}

func within(folder string, roots ...string) bool {
	return slices.ContainsFunc(roots, func(root string) bool {
		return folder == root || strings.HasPrefix(folder, root+"/")
	})
}

// watchSources accesses every Go file, so that a cached result of this test is
// dropped when one changes: the go command does not see which files go list reads.
func watchSources(t *testing.T) {
	t.Helper()
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "node_modules" || len(d.Name()) > 1 && d.Name()[0] == '.'):
			return filepath.SkipDir
		case strings.HasSuffix(path, ".go"):
			_, err = os.Stat(path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestDirectionOfDependence(t *testing.T) {
	watchSources(t)
	all := packages(t)
	for path, p := range all {
		folder, ok := moduleFolder(path)
		if !ok {
			continue
		}
		for _, l := range rules {
			if !within(folder, l.folder) {
				continue
			}
			for _, dep := range p.Deps {
				l.check(t, folder, dep, all[dep].Standard)
			}
		}
		for _, dep := range p.Imports {
			to, ok := moduleFolder(dep)
			for root, allowed := range importers {
				if ok && within(to, root) && !within(folder, allowed...) {
					t.Errorf("%s imports %s: only %s may", folder, to, strings.Join(allowed, " and "))
				}
			}
		}
	}
}

func (l rule) check(t *testing.T, folder, dep string, standard bool) {
	t.Helper()
	to, own := moduleFolder(dep)
	switch {
	case !own && l.stdOnly && !standard:
		t.Errorf("%s depends on %s: %s takes the standard library only", folder, dep, l.folder)
	case own && l.only != nil && !within(to, l.only...):
		t.Errorf("%s depends on %s: %s depends on nothing else of this module", folder, to, l.folder)
	case own && l.forbids(to):
		t.Errorf("%s depends on %s: the rule for %s forbids it", folder, to, l.folder)
	}
}

// forbids reports whether the rule's list never covers a folder. An entry above the rule's own folder
// covers only its own package, so the packages below txpool may import each other.
func (l rule) forbids(folder string) bool {
	return slices.ContainsFunc(l.never, func(root string) bool {
		return folder == root || within(folder, root) && !within(l.folder, root)
	})
}

// documentedLayers returns the depth of each top-level folder in the architecture page's diagram.
func documentedLayers(t *testing.T) map[string]int {
	t.Helper()
	page, err := os.ReadFile("docs/dev/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	_, diagram, _ := strings.Cut(string(page), "```layers")
	diagram, _, _ = strings.Cut(diagram, "```")
	depths, depth := map[string]int{}, 0
	for line := range strings.Lines(diagram) {
		name, folders, _ := strings.Cut(line, "│")
		if strings.TrimSpace(name) != "" {
			depth++
		}
		for folder := range strings.FieldsSeq(folders) {
			if _, err := os.Stat(folder); err != nil {
				t.Error(err)
			}
			depths[folder] = depth
		}
	}
	return depths
}

func topFolder(folder string) string {
	top, _, _ := strings.Cut(folder, "/")
	return top
}

func TestLayers(t *testing.T) {
	watchSources(t)
	depths := documentedLayers(t)
	for path, p := range packages(t) {
		from, ok := moduleFolder(path)
		if !ok {
			continue
		}
		if depths[topFolder(from)] == 0 {
			t.Errorf("%s is in no layer", from)
		}
		for _, dep := range p.Imports {
			to, ok := moduleFolder(dep)
			if ok && topFolder(to) != topFolder(from) && depths[topFolder(to)] <= depths[topFolder(from)] {
				t.Errorf("%s imports %s, which is not in a lower layer", from, to)
			}
		}
	}
}

func TestEachLayerSaysWhatItMayImport(t *testing.T) {
	for folder := range documentedLayers(t) {
		doc, err := os.ReadFile(filepath.Join(folder, "doc.go"))
		if err != nil || !strings.Contains(string(doc), "// It may import ") {
			t.Errorf("%s/doc.go does not say what the folder may import (%v)", folder, err)
		}
	}
}
