package rig

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"slices"
	"testing"

	"sluice.internal/sluice.git/internal/testing/testcap"
)

func TestDNSAnswersWithTheLatestAddresses(t *testing.T) {
	d := &DNS{}
	udp, err := startResponder("127.0.0.1:0", d.respond)
	if err != nil {
		t.Fatal(err)
	}
	defer udp.close() //nolint:errcheck // nothing is pending
	r := net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("udp", udp.conn.LocalAddr().String())
	}}
	for _, want := range [][]string{{"127.0.0.5"}, {"127.0.0.6", "127.0.0.7"}} {
		d.Set("DB.sluice.test", want...)
		got, err := r.LookupHost(t.Context(), "db.sluice.test.")
		slices.Sort(got)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%v, %v; want %v", got, err, want)
		}
	}
	var unknown *net.DNSError
	if _, err := r.LookupHost(t.Context(), "other.sluice.test."); !errors.As(err, &unknown) || !unknown.IsNotFound {
		t.Errorf("unknown name: %v", err)
	}
}

func TestDNSLeavesTheMachinesResolverAlone(t *testing.T) {
	testcap.Namespaces(t)
	before, _ := os.ReadFile("/etc/resolv.conf") // without this file, the test is skipped
	host := LoopbackHost()
	d, err := StartDNS(host, t.TempDir())
	if errors.Is(err, ErrNoDNS) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	defer d.Close() //nolint:errcheck // nothing is pending
	argv := append(d.Command(), "cat", "/etc/resolv.conf")
	if inside, err := exec.Command(argv[0], argv[1:]...).Output(); err != nil || string(inside) != "nameserver "+host+"\n" {
		t.Errorf("in the namespace: %q, %v", inside, err)
	}
	if after, err := os.ReadFile("/etc/resolv.conf"); err != nil || string(after) != string(before) {
		t.Errorf("outside: %q, %v", after, err)
	}
}
