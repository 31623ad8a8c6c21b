package command

import (
	"fmt"
	"net"
	"strings"
	"testing"
)

// The operator follows "Move a database to a new RDS instance" in docs/moves.md, but first gives the new server to the
// wrong bucket.
func TestNewHostForTheWrongBucketIsRefused(t *testing.T) {
	t.Parallel()
	s := startSiblings(t, true)
	s.newHosts = true
	erp1, erp2, restored := s.sites[0].programs, s.sites[1].programs, s.servers[2].Addr().String()
	refusal := func(bucket string) []string {
		return []string{
			"node-1, node-2: failed", "confirm_new_hosts is set", "--redirect " + bucket + "=" + restored,
			fmt.Sprintf("bucket %s, with 4 clients, gets the new address %s", bucket, restored),
		}
	}

	s.do(0, inConsole("FLEET PAUSE bucket-001 30"))
	s.hosts = [2]int{0, 2}
	s.edit()
	s.do(1, reloadFleet(), refusal("bucket-002")...)
	s.do(1, reloadFleet("bucket-001="+restored), refusal("bucket-002")...)
	s.expect(2, []string{"status"}, "refused redirect: bucket bucket-002")
	s.do(0, []string{"console", "--format", "csv", "--columns", "state,confirmation", "SHOW REDIRECTS"}, "refused,bucket-002="+restored)
	wantServerName(t, "SQL2", erp2...)

	t.Log("the pause of a database applies on every server")
	s.do(0, inConsole("PAUSE DATABASE app1"))
	s.do(1, reloadFleet(), refusal("bucket-002")...)
	s.do(0, inConsole("RESUME DATABASE app1"))

	t.Log("the node with the clients has lost the pause")
	s.do(0, inConsole("FLEET RESUME bucket-001"))
	s.do(0, inConsole("PAUSE bucket-001 30"))
	s.hosts = [2]int{2, 1}
	s.edit()
	s.do(1, reloadFleet(), refusal("bucket-001")...)

	s.do(0, inConsole("FLEET PAUSE bucket-001 30"))
	s.do(0, reloadFleet())
	s.do(0, inConsole("FLEET RESUME bucket-001"))
	wantServerName(t, "SQL3", erp1...)
	wantServerName(t, "SQL2", erp2...)
	s.wantNoRedirect()
}

// This test follows "Rename a host" in docs/moves.md, and then undoes the change.
func TestRenameAHost(t *testing.T) {
	t.Parallel()
	s := startSiblings(t, true)
	s.newHosts = true
	s.edit()
	for _, n := range s.fleet.Nodes {
		n.Next.Buckets[0].Host = "localhost"
	}
	token := fmt.Sprint("bucket-001=localhost:", s.servers[0].Addr().(*net.TCPAddr).Port)
	s.do(1, reloadFleet(), "`sluice reload --fleet` with --redirect "+token+" added")
	s.do(0, reloadFleet(token), "localhost")
	wantServerName(t, "SQL1", s.sites[0].programs...)
	s.wantNoRedirect()

	s.edit()
	s.do(0, reloadFleet())
	wantServerName(t, "SQL1", s.sites[0].programs...)
}

func (s *siblings) wantNoRedirect() {
	s.t.Helper()
	if out := s.expect(0, []string{"status"}, "OK"); strings.Contains(out, "redirect") {
		s.t.Errorf("the status reports a redirect:\n%s", out)
	}
}
