//go:build unix

package command

import (
	"path/filepath"
	"regexp"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// Amazon RDS rotates its certificate authorities, and the operator then overwrites the bundle.
func TestProgramReloadsAReplacedCAFile(t *testing.T) {
	t.Parallel()
	o := operator{t, t.TempDir()}
	sites, list, caFile := startSites(t, 1)
	initForAWS(o, list, caFile)
	p, node := installForAWS(o)
	edit(t, filepath.Join(o.dir, "buckets.yaml"), "pooling: observe", "pooling: transaction")
	p.start()
	o.expect(0, []string{"status"}, "OK")
	sites[0].restartPrograms(node)
	sites[0].write()
	o.do(0, []string{"reload"}, "no changes")

	unrelated, _ := nodetest.CertificateFiles(t)
	o.write(serverCAFile, fileText(t, unrelated))
	out, exit := o.tryFor(1, []string{"reload"})
	consent := regexp.MustCompile(`backend_tls=\w+`).FindString(out)
	if exit != 1 || consent == "" {
		t.Fatalf("a reload with an unrelated CA exits with %d:\n%s", exit, out)
	}
	sites[0].write()
	o.do(0, []string{"reload", "--redirect", consent}, "backend_tls changed", "unknown authority")

	o.write(serverCAFile, fileText(t, caFile))
	o.do(0, []string{"reload"}, "backend_tls changed")
	sites[0].write()
	sites[0].checkRows()
}
