package kerberos

import (
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// testEntraKeywords tries each Entra ID keyword of the drivers' connection strings. A driver must
// send the same kind of login through a node as on a direct connection.
//
// The server rejects every LOGIN7 without naming an Entra tenant, so no driver goes on to request a
// token.
func testEntraKeywords(t *testing.T, d *domain, offered bool) {
	requireOnlyLoopback(t)
	ports := d.nextPorts(t)
	rejectLogins(t, ports.primary, offered)
	s := &site{domain: d, Launcher: rig.NewLauncher(d.binary, t.TempDir(), "node", nodeAddress, ports.node), spn: spn(nodeHost, ports.node.TDS)}
	s.Buckets = []rig.Settings{{"id": "b", "host": serverHost, "port": ports.primary, "max_connections": 10, "connection_timeout": "3m"}}
	s.Settings.Add(rig.Settings{"proxy.login_timeout": "3m", "proxy.login_wait": "3m", "clients.failed_logins": 0, "shutdown_timeout": "1s"})
	s.start(t)
	testwait.Within(t, hangTimeout, "the node has the server's answer", func() bool { return s.offersEntra(t) == offered })
	env := s.newUser(t).tickets.Env()
	for driver, keywords := range map[driver]int{sqlClient: 8, jdbc: 6} {
		t.Run(driver.suite, func(t *testing.T) {
			driver.require(t)
			direct, err := driver.output(t, serverHost, ports.primary, env, "--entra")
			check(t, err)
			t.Log("\n" + direct)
			if got := driver.run(t, ports.node.TDS, "--entra", env...); got != direct {
				t.Errorf("through the node:\n%s", got)
			}
			switch {
			case offered && strings.Count(direct, "\tEntra ID login") != keywords:
				t.Errorf("want %d Entra ID logins", keywords)
			case !offered && driver == sqlClient && !strings.Contains(direct, "Integrated\tWindows login"):
				t.Error("Active Directory Integrated did not fall back to Windows Authentication")
			}
		})
	}
}

func (s *site) offersEntra(t *testing.T) bool {
	c, err := tdstest.Dial(s.Addr(s.Ports.TDS))
	check(t, err)
	defer client{c}.close()
	hello := tds.PreLogin{Encryption: tds.EncryptOn, FedAuthRequired: 1}
	hello.Set(tds.OptVersion, tds.OptEncryption, tds.OptFedAuthRequired)
	answer, err := c.PreLogin(hello)
	check(t, err)
	return answer.FedAuthRequired == 1
}

func requireOnlyLoopback(t *testing.T) {
	interfaces, err := net.Interfaces()
	check(t, err)
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 && i.Flags&net.FlagLoopback == 0 {
			t.Skipf("needs a network namespace with only loopback, but %s is up", i.Name)
		}
	}
}

// rejectLogins starts a server that rejects each LOGIN7 with an error that names the kind of login.
func rejectLogins(t *testing.T, port int, offersEntra bool) {
	h := tds.ServerHandshake{
		Product: tds.ProductVersion{Major: 16}, Offer: tds.OfferRequired, Budget: 1 << 16, FedAuth: func() bool { return offersEntra },
		TLS: tds.NewServerTLS(&tls.Config{Certificates: []tls.Certificate{tdstest.Certificate(t, 0)}}),
	}
	listener, err := net.Listen("tcp", fmt.Sprint(serverAddress, ":", port))
	check(t, err)
	var wg sync.WaitGroup
	t.Cleanup(func() {
		_ = listener.Close()
		wg.Wait()
	})
	wg.Go(func() {
		for c, err := listener.Accept(); err == nil; c, err = listener.Accept() {
			wg.Go(func() { rejectLogin(&h, c) })
		}
	})
}

func rejectLogin(h *tds.ServerHandshake, c net.Conn) {
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(time.Now().Add(hangTimeout))
	g, err := h.Greet(c)
	if err != nil {
		return
	}
	l, err := tds.ReadLogin7(g.Login, nil, tds.MaxLogin7Payload)
	if err != nil { // the node's probe sends no LOGIN7
		return
	}
	e := tds.ServerError{Number: 18456, Class: 14, State: 1, Text: "SQL login"}
	if _, federated := l.Feature(tds.FeatureFedAuth); federated {
		e.Text = "Entra ID login"
	} else if l.Integrated() {
		e.Text = "Windows login"
	}
	tokens := tds.Done{Status: tds.DoneError}.Append(e.Append(nil, tds.V74), tds.V74)
	_, _ = g.Conn.Write(tds.AppendMessage(nil, tds.PacketReply, 0, 0, tds.DefaultPacketSize, tokens))
}
