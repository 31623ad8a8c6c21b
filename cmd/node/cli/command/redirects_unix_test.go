//go:build unix

package command

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// This test uses the files of docs/aws.md, which set confirm_redirects and confirm_new_hosts.
func TestProgramRefusesRedirectsInSignalsAndUpgrades(t *testing.T) {
	t.Parallel()
	o := operator{t, t.TempDir()}
	sites, list, caFile := startSites(t, 2)
	initForAWS(o, list, caFile)
	p, node := installForAWS(o)
	edit(t, filepath.Join(o.dir, "buckets.yaml"), "pooling: observe", "pooling: transaction")
	p.start()
	o.expect(0, []string{"status"}, "OK", "2 buckets")
	for _, s := range sites {
		s.restartPrograms(node)
	}
	checkWrites := func() {
		t.Helper()
		for _, s := range sites {
			s.write()
			s.checkRows()
		}
	}
	upgrade := strings.Fields("upgrade --keep-clients --watch 1ms")
	buckets, aliases := filepath.Join(o.dir, "buckets.yaml"), filepath.Join(o.dir, "tenants.csv")
	port := func(s *site) string { return strings.Split(s.server.Addr().String(), ":")[1] }
	exchange := func() {
		edit(t, buckets, port(sites[0]), "FIRST")
		edit(t, buckets, port(sites[1]), port(sites[0]))
		edit(t, buckets, "FIRST", port(sites[1]))
	}
	first, second := "bucket-001="+sites[1].server.Addr().String(), "bucket-002="+sites[0].server.Addr().String()

	t.Log("an upgrade does not apply a login that the server rejects")
	o.write("bucket-001.password", "wrong\n")
	o.do(1, upgrade, "bucket bucket-001: the server rejects the bucket's login")
	o.write("bucket-001.password", bucketPassword+"\n")
	checkWrites()

	exchange()
	if err := syscall.Kill(p.status().PID, syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	o.expect(2, []string{"status"}, "refused redirect: bucket bucket-001, with 4 clients")
	o.do(1, upgrade, "--redirect "+first, "and then run sluice upgrade --keep-clients")
	checkWrites()

	t.Log("the new process allows the return to the previous addresses")
	o.do(0, []string{"reload", "--redirect", first, "--redirect", second})
	o.do(0, upgrade)
	o.expect(0, []string{"status"}, "redirect: bucket bucket-001, with 4 clients")
	exchange()
	o.do(0, []string{"reload"})
	checkWrites()

	t.Log("a new host, and the return from it after an upgrade")
	host, renamed := "host: 127.0.0.1", "host: localhost"
	edit(t, buckets, host, renamed)
	if err := syscall.Kill(p.status().PID, syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	o.expect(2, []string{"status"}, "refused redirect: bucket bucket-001, with 4 clients, gets the new address")
	newHost := "bucket-001=localhost:" + port(sites[0])
	o.do(1, upgrade, "confirm_new_hosts is set", "--redirect "+newHost, "and then run sluice upgrade --keep-clients")
	o.do(0, []string{"reload", "--fleet", "--redirect", newHost})
	o.do(0, upgrade)
	edit(t, buckets, renamed, host)
	o.do(0, []string{"reload"})
	checkWrites()

	t.Log("a previous process follows the serving one")
	pinned := sites[0].programs[0]
	if _, err := pinned.ExecContext(t.Context(), "CREATE TABLE #cart (n int CHECK (n > 0))"); err != nil {
		t.Fatal(err)
	}
	o.do(0, upgrade)
	writeSettled(t, aliases, "server_name,bucket\n"+sites[0].alias+",bucket-002\n"+sites[1].alias+",bucket-002\n")
	token := sites[0].alias + "=bucket-002"
	o.do(1, upgrade, "--redirect "+token)
	o.do(1, []string{"reload"}, "--redirect "+token)
	checkWrites()
	o.do(0, []string{"reload", "--redirect", token})
	wantServerName(t, "SQL2", sites[0].programs[1:]...)
	if err := useCart(t, pinned); err == nil {
		t.Error("a pinned client still writes to its former server")
	}
	p.stop()
}
