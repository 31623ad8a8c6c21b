package node

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"testing"
	"testing/synctest"
)

func TestAProxyHeaderMakesNoCallerLocal(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		socket, header, local string
		want                  bool
	}{
		{"127.0.0.1:5000", "127.0.0.1:5000", "127.0.0.1:8080", true},
		{"192.0.2.1:5000", "192.0.2.1:5000", "192.0.2.1:8080", true},
		{"192.0.2.2:5000", "192.0.2.2:5000", "192.0.2.1:8080", false},
		{"192.0.2.2:5000", "127.0.0.1:5000", "192.0.2.1:8080", false},
		{"127.0.0.1:5000", "192.0.2.2:5000", "127.0.0.1:8080", false},
	} {
		peer := &httpPeer{remote: netip.MustParseAddrPort(c.socket), local: netip.MustParseAddrPort(c.local), isAdministrator: func() bool { return true }}
		r := httptest.NewRequestWithContext(context.WithValue(t.Context(), httpPeerKey{}, peer), http.MethodGet, "/health", nil)
		r.RemoteAddr = c.header
		if isFromThisMachine(r) != c.want || new(Node).isFromAdministrator(r) != c.want {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}

func TestAWriteToAStalledCallerFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client := net.Pipe()
		defer client.Close()
		if _, err := (stallConn{server}).Write([]byte("response")); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("got %v", err)
		}
	})
}
