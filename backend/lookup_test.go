package backend

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/internal/netio/dnscache"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

const oldIP, newIP = "127.0.0.2", "127.0.0.3"

var errNameServer = &net.DNSError{Err: "server misbehaving", IsTemporary: true}

// lookupFixture is a target with a simulated resolver and network.
type lookupFixture struct {
	*Target
	t       *testing.T
	ip      string
	failure error
	delay   time.Duration
	lookups int
	dial    func(context.Context) error // nil if every address accepts connections
}

// withMovedName runs a test in virtual time. The name was last looked up as oldIP, and has since moved to newIP.
func withMovedName(t *testing.T, test func(*lookupFixture)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &lookupFixture{Target: &Target{Address: "db.test:1", Servers: NewServers(nil), DNSCache: new(dnscache.Cache)}, t: t, ip: oldIP}
		f.LookupHost = func(ctx context.Context, _ string) ([]string, error) {
			f.lookups++
			testwait.Pause(ctx, f.delay)
			if err := errors.Join(ctx.Err(), f.failure); err != nil {
				return nil, err
			}
			return []string{f.ip}, nil
		}
		f.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) {
			if f.dial != nil {
				return nil, f.dial(ctx)
			}
			return connTo{ip: hostOf(address)}, nil
		}
		f.reaches(oldIP)
		f.ip = newIP
		f.expireAnswer()
		test(f)
	})
}

type connTo struct {
	net.Conn
	ip string
}

// reaches checks which address a dial reaches within 5 s; "" means none.
func (f *lookupFixture) reaches(want string) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), 5*time.Second)
	defer cancel()
	c, err := f.connect(ctx, f.Address, nil)
	synctest.Wait() // an abandoned lookup ends on its own goroutine
	if got, _ := c.(connTo); got.ip != want {
		f.t.Fatalf("reached %q, want %q: %v", got.ip, want, err)
	}
}

func (f *lookupFixture) reports(want string) {
	f.t.Helper()
	if got, err := f.Servers.OldAddresses(); got != want || (err == nil) != (want == "") {
		f.t.Fatalf("the old addresses are %q, want %q: %v", got, want, err)
	}
}

func (f *lookupFixture) expireAnswer() { testwait.Pause(f.t.Context(), dnsConfirmInterval) }

func (f *lookupFixture) checkLater() {
	testwait.Pause(f.t.Context(), dnsLookupInterval)
	f.CheckNames(f.t.Context())
	synctest.Wait()
}

func TestLastKnownAddressesServeUntilDNSRecovers(t *testing.T) {
	withMovedName(t, func(f *lookupFixture) {
		f.failure = errNameServer
		f.lookups = 0
		f.reaches(oldIP)
		f.expireAnswer()
		f.reaches(oldIP)
		if f.lookups != 1 {
			f.t.Errorf("the dials made %d lookups, want 1", f.lookups)
		}
		f.checkLater()
		f.reports("db.test (127.0.0.2)")
		f.failure = nil
		f.checkLater()
		f.reports("")
		f.reaches(newIP)
	})
}

func TestSilentResolverFailsThePeriodicLookup(t *testing.T) {
	withMovedName(t, func(f *lookupFixture) {
		f.delay = time.Hour
		f.reaches("")
		f.checkLater()
		f.reaches(oldIP)
	})
}

func TestSlowLookupIsNoFailure(t *testing.T) {
	withMovedName(t, func(f *lookupFixture) {
		f.delay = 14 * time.Second
		f.reaches("")
		f.reports("")
		f.checkLater()
		f.reports("")
		f.expireAnswer()
		f.delay = 0
		f.failure = errNameServer
		f.reaches(newIP)
	})
}

func TestDeletedNameIsForgotten(t *testing.T) {
	withMovedName(t, func(f *lookupFixture) {
		f.failure = errNameServer
		f.reaches(oldIP)
		f.failure = &net.DNSError{IsNotFound: true}
		f.checkLater()
		f.expireAnswer()
		f.failure = errNameServer
		f.reaches("")
		f.reports("")
	})
}

func TestUnreachableAddressesAreForgotten(t *testing.T) {
	for name, failure := range map[string]error{"before DNS fails": nil, "while DNS fails": errNameServer} {
		t.Run(name, func(t *testing.T) {
			withMovedName(t, func(f *lookupFixture) {
				f.failure = failure
				f.dial = func(context.Context) error { return errors.New("connection refused") }
				f.reaches("")
				f.dial = nil // another server takes the address
				f.failure = errNameServer
				f.expireAnswer()
				f.reaches("")
				f.failure = nil
				f.expireAnswer()
				f.reaches(newIP)
			})
		})
	}
}

func TestAbandonedDialKeepsTheAddresses(t *testing.T) {
	withMovedName(t, func(f *lookupFixture) {
		f.failure = errNameServer
		f.dial = func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		}
		f.reaches("")
		f.dial = nil
		f.reaches(oldIP)
	})
}

func TestFailedDialKeepsNewerAddresses(t *testing.T) {
	withMovedName(t, func(f *lookupFixture) {
		f.failure = errNameServer
		f.dial = func(context.Context) error {
			f.Servers.recordLookup("db.test", &dnscache.Answer{IPs: []string{newIP}, At: time.Now()})
			return errors.New("connection refused")
		}
		f.reaches("")
		f.dial = nil
		f.expireAnswer()
		f.reaches(newIP)
	})
}

// answerDNS answers one query without any records (RFC 1035, 4.1). Only a query for IPv4 gets the response code.
func answerDNS(c net.Conn, code byte) {
	defer c.Close()
	const header, typeA = 12, 1
	var size uint16
	if binary.Read(c, binary.BigEndian, &size) != nil {
		return
	}
	m := make([]byte, size)
	if _, err := io.ReadFull(c, m); err != nil {
		return
	}
	m[2], m[3] = 0x81, 0x80 // a response of a recursive server
	if endOfName := header + bytes.IndexByte(m[header:], 0); m[endOfName+2] == typeA {
		m[3] |= code
	}
	_, _ = c.Write(append(binary.BigEndian.AppendUint16(nil, size), m...))
}

func TestMissingIPv6AddressDoesNotHideAFailure(t *testing.T) {
	t.Parallel()
	const serverFailure, nameError = 2, 3
	for _, code := range []byte{serverFailure, nameError} {
		r := &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
			client, server := net.Pipe()
			go answerDNS(server, code)
			return client, nil
		}}
		for range 100 { // the result must not depend on the order of the two responses
			if _, err := lookUpHost(t.Context(), r, "db.test."); err == nil || isNoSuchHost(err) != (code == nameError) {
				t.Fatalf("response code %d: %v", code, err)
			}
		}
	}
}
