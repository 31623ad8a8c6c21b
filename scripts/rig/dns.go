package rig

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/net/dns/dnsmessage"
)

// ErrNoDNS means that this machine or user cannot run a private DNS server.
var ErrNoDNS = errors.New("a private DNS server needs root, unshare and mount")

// DNS is a name server that only the processes started with Command use. They
// run in a mount namespace with their own resolv.conf, so the machine's resolver
// is not changed. Records have a TTL of 0, and no query is forwarded.
type DNS struct {
	udp        *responder
	resolvConf string
	names      sync.Map // lower-case name without the final dot -> []netip.Addr
}

// LoopbackHost returns a random address in 127.0.0.0/8 that is not 127.0.x.x,
// for a server that needs a fixed port. Linux routes all of them to this machine.
func LoopbackHost() string {
	return fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(254), rand.IntN(256), 1+rand.IntN(254))
}

// StartDNS listens on port 53 of host and writes its resolv.conf into dir.
func StartDNS(host, dir string) (*DNS, error) {
	d := &DNS{resolvConf: filepath.Join(dir, "resolv.conf")}
	if err := os.WriteFile(d.resolvConf, []byte("nameserver "+host+"\n"), 0o600); err != nil {
		return nil, err
	}
	argv := append(d.Command(), "true")
	if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w: %w: %s", ErrNoDNS, err, bytes.TrimSpace(out))
	}
	var err error
	if d.udp, err = startResponder(net.JoinHostPort(host, "53"), d.respond); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoDNS, err)
	}
	return d, nil
}

// Command returns the arguments to put before a command line, so that the program resolves names
// through d. It returns nil if d is nil. The wrapper ends with exec, so the PID of the started
// process is the program's own.
func (d *DNS) Command() []string {
	if d == nil {
		return nil
	}
	return []string{"unshare", "--mount", "--propagation", "private", "sh", "-c", `mount --bind "$0" /etc/resolv.conf && exec "$@"`, d.resolvConf}
}

// Set replaces the IPv4 addresses of a name.
func (d *DNS) Set(name string, hosts ...string) {
	var addrs []netip.Addr
	for _, h := range hosts {
		addrs = append(addrs, netip.MustParseAddr(h))
	}
	d.names.Store(strings.ToLower(name), addrs)
}

// Close stops the server.
func (d *DNS) Close() error { return d.udp.close() }

func (d *DNS) respond(query []byte) []byte {
	var m dnsmessage.Message
	if m.Unpack(query) != nil || len(m.Questions) != 1 {
		return nil
	}
	q := m.Questions[0]
	m.Response, m.Authoritative, m.RecursionAvailable, m.Additionals = true, true, true, nil
	found, ok := d.names.Load(strings.ToLower(strings.TrimSuffix(q.Name.String(), ".")))
	if !ok {
		m.RCode = dnsmessage.RCodeNameError
	}
	if addrs, _ := found.([]netip.Addr); q.Type == dnsmessage.TypeA {
		for _, a := range addrs {
			m.Answers = append(m.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: &dnsmessage.AResource{A: a.As4()},
			})
		}
	}
	response, err := m.Pack()
	if err != nil {
		return nil
	}
	return response
}
