package realmtest

import (
	"crypto/sha256"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
)

const smbConf = `[global]
  realm = %[1]s
  workgroup = %[2]s
  netbios name = DC1
  server role = active directory domain controller
  server services = kdc
  interfaces = %[4]s/8
  bind interfaces only = yes
  krb5 port = %[5]s
  kpasswd port = 0
  private dir = %[3]s/private
  binddns dir = %[3]s
  lock directory = %[3]s
  state directory = %[3]s
  cache directory = %[3]s
  pid directory = %[3]s
  ncalrpc dir = %[3]s/ncalrpc
  log file = %[3]s/samba.log
  log level = 1 auth_audit:3
`

// provision gives the realm the databases of a new domain. Creating them takes about
// 25 s of CPU time, so they are kept in the user's cache directory and copied.
func (r *Realm) provision(t testing.TB) {
	t.Helper()
	argv := []string{
		"samba-tool", "domain", "provision", "--realm=" + Name, "--domain=" + Domain, "--adminpass=" + Password,
		"--server-role=dc", "--dns-backend=NONE", "--host-name=dc1", "--host-ip=127.0.0.1", "--host-ip6=::1",
		"--option=vfs objects=dfs_samba4 acl_xattr xattr_tdb", // needs no support from the file system
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = t.TempDir()
	}
	key := sha256.Sum256([]byte(r.run(t, "", "samba", "--version") + strings.Join(argv, " ")))
	template := filepath.Join(cache, "sluice-realm", fmt.Sprintf("%x", key[:8]))
	if _, err := os.Stat(template); err != nil {
		check(t, os.MkdirAll(filepath.Dir(template), 0o700))
		work, err := os.MkdirTemp(filepath.Dir(template), "new")
		check(t, err)
		defer func() { check(t, os.RemoveAll(work)) }()
		empty := filepath.Join(work, "empty.conf")
		check(t, os.WriteFile(empty, nil, 0o600))
		r.run(t, "", append(argv, "--configfile="+empty, "--targetdir="+work, "--option=log file="+r.path("samba.log"))...)
		if err := os.Rename(filepath.Join(work, "private"), template); !os.IsExist(err) { // another test may have created the template first
			check(t, err)
		}
	}
	r.run(t, "", "cp", "-a", template, r.path("private"))
}

// StartKDC starts the KDC, unless it is running, and waits until it listens.
func (r *Realm) StartKDC(t testing.TB) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stop != nil {
		return
	}
	log, err := os.OpenFile(r.path("kdc.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	check(t, err)
	defer log.Close() // the child has its own descriptor
	cmd := r.command("samba", "--interactive", "--model=single", "--configfile="+r.path("smb.conf"))
	cmd.Stdout, cmd.Stderr = log, log
	// Samba exits when this pipe closes, so it cannot outlive the test's process.
	_, err = cmd.StdinPipe()
	check(t, err)
	check(t, cmd.Start())
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		_ = cmd.Wait() // either Samba was killed, or its log explains the exit
	}()
	r.stop = func() {
		_ = cmd.Process.Kill() // Samba may have exited already
		<-exited
	}
	testwait.Within(t, 3*time.Minute, "the KDC listens", func() bool {
		select {
		case <-exited:
			t.Fatalf("Samba exited:\n%s", r.Log())
		default:
		}
		conn, err := net.Dial("tcp", r.KDC)
		return err == nil && conn.Close() == nil
	})
}

// StopKDC kills the KDC. Its port then refuses connections.
func (r *Realm) StopKDC() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stop != nil {
		r.stop()
		r.stop = nil
	}
}

// Log returns what the KDC has logged.
func (r *Realm) Log() string {
	text, err := os.ReadFile(r.path("kdc.log"))
	if err != nil {
		return err.Error()
	}
	return string(text)
}
