// Package realmtest runs a Kerberos realm for tests: a Samba domain controller as the
// KDC, and MIT's GSS-API as an independent client and verifier.
//
// The KDC listens on a loopback address and has no DNS server. The realm has its own
// krb5.conf, which turns off all name lookups, and uses no Kerberos file of the machine.
package realmtest

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

const (
	// Name is the realm's name.
	Name = "SLUICE.TEST"
	// Domain is the NetBIOS name of the domain.
	Domain = "SLUICE"
	// Password is the password of every account.
	Password = "Test-0nly-password"

	kdcPort = "38088"
	python  = "/usr/bin/python3" // Debian's interpreter, which finds the modules of python3-* packages
)

// Realm is a running realm. Its methods are safe for concurrent use, and fail the
// test that they are given.
type Realm struct {
	// Config is the path of the realm's krb5.conf.
	Config string
	// KDC is the KDC's host and port, for TCP and UDP.
	KDC string

	dir  string
	gss  *gssProcess
	mu   sync.Mutex
	stop func() // stops the running KDC; nil if there is none
}

// Start starts a realm without accounts, and removes it when the test ends. It skips
// the test if this machine cannot run one.
func Start(t testing.TB) *Realm {
	t.Helper()
	Require(t)
	// The path of a Unix socket has at most 107 bytes, which t.TempDir can exceed.
	dir, err := os.MkdirTemp("", "realm")
	check(t, err)
	t.Cleanup(func() { check(t, os.RemoveAll(dir)) })
	// The KDC has its own address, so that no other test takes the port while the KDC is stopped.
	host := fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(254), rand.IntN(256), 1+rand.IntN(254))
	r := &Realm{dir: dir, Config: filepath.Join(dir, "krb5.conf"), KDC: net.JoinHostPort(host, kdcPort)}
	check(t, os.WriteFile(r.Config, fmt.Appendf(nil, krb5Conf, Name, r.KDC), 0o600))
	check(t, os.WriteFile(r.path("smb.conf"), fmt.Appendf(nil, smbConf, Name, Domain, dir, host, kdcPort), 0o600))
	r.provision(t)
	t.Cleanup(r.StopKDC)
	r.StartKDC(t)
	r.gss = startGSS(t, r.Env())
	return r
}

// Require skips the test unless this machine can run a realm.
func Require(t testing.TB) {
	t.Helper()
	const packages = "samba samba-ad-provision samba-dsdb-modules samba-vfs-modules winbind ldb-tools krb5-user python3-gssapi"
	if testing.Short() {
		t.Skip("a Kerberos realm takes too long for -short")
	}
	for _, program := range []string{"samba", "samba-tool", "ldbmodify", "ldbsearch", "kinit", python} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is not installed; the realm needs Debian's %s", program, packages)
		}
	}
	if _, err := os.Stat("/usr/share/samba/setup/ad-schema"); err != nil {
		t.Skipf("Samba has no directory schema; the realm needs Debian's %s", packages)
	}
	if exec.Command(python, "-c", "import gssapi").Run() != nil {
		t.Skipf("Python has no gssapi module; the realm needs Debian's %s", packages)
	}
	if os.Geteuid() != 0 {
		t.Skip("Samba needs root to provision a domain")
	}
}

const krb5Conf = `[libdefaults]
  default_realm = %[1]s
  dns_lookup_kdc = false
  dns_lookup_realm = false
  dns_canonicalize_hostname = false
  qualify_shortname = ""
  rdns = false
  forwardable = true
  udp_preference_limit = 1

[realms]
  %[1]s = {
    kdc = %[2]s
  }

[domain_realm]
  .sluice.test = %[1]s
  localhost = %[1]s
`

// Env returns the variables that make a program use this realm.
func (r *Realm) Env() []string {
	return []string{"KRB5_CONFIG=" + r.Config, "KRB5RCACHEDIR=" + r.dir, "KRB5CCNAME=FILE:" + r.path("none")}
}

func (r *Realm) path(name string) string { return filepath.Join(r.dir, name) }

// newPath returns the path of a file that does not exist yet.
func (r *Realm) newPath(suffix string) string {
	return r.path(fmt.Sprintf("%016x%s", rand.Uint64(), suffix))
}

func (r *Realm) command(argv ...string) *exec.Cmd {
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = append(cmd.Environ(), r.Env()...)
	return cmd
}

// run runs a program to its end and returns its output.
func (r *Realm) run(t testing.TB, input string, argv ...string) string {
	t.Helper()
	cmd := r.command(argv...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(argv, " "), err, bytes.TrimSpace(out))
	}
	return string(out)
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
