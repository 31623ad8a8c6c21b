package node

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"sync"

	"github.com/pires/go-proxyproto"

	"sluice.internal/sluice.git/internal/platform/socketowner"
)

// httpPeer is the other end of an HTTP connection, according to the socket. A PROXY header does not change it.
type httpPeer struct {
	remote, local   netip.AddrPort
	isAdministrator func() bool // see socketowner.IsAdministrator
}

type httpPeerKey struct{}

// withHTTPPeer is the ConnContext of the node's HTTP servers.
func withHTTPPeer(ctx context.Context, c net.Conn) context.Context {
	if proxied, ok := c.(*proxyproto.Conn); ok {
		c = proxied.Raw()
	}
	p := new(httpPeer)
	p.remote, _ = netip.ParseAddrPort(c.RemoteAddr().String()) // an invalid address is nobody's
	p.local, _ = netip.ParseAddrPort(c.LocalAddr().String())
	p.isAdministrator = sync.OnceValue(func() bool { return socketowner.IsAdministrator(p.remote, p.local) })
	return context.WithValue(ctx, httpPeerKey{}, p)
}

// isOwn reports whether a source address belongs to this machine.
func (p *httpPeer) isOwn(source netip.AddrPort) bool {
	return source.IsValid() && (source.Addr().IsLoopback() || source.Addr() == p.local.Addr())
}

// isFromThisMachine reports whether both the socket of a request and any PROXY header show a local caller.
func isFromThisMachine(r *http.Request) bool {
	p, ok := r.Context().Value(httpPeerKey{}).(*httpPeer)
	claimed, _ := netip.ParseAddrPort(r.RemoteAddr)
	return ok && p.isOwn(p.remote) && p.isOwn(claimed)
}

// isFromAdministrator reports whether root or the node's own account has sent a request.
func (n *Node) isFromAdministrator(r *http.Request) bool {
	if !isFromThisMachine(r) {
		return false
	}
	// A Network has only this process. The demo has no files in which to set the token that other systems need.
	if n.network != nil || n.read == nil && !socketowner.Supported {
		return true
	}
	p, ok := r.Context().Value(httpPeerKey{}).(*httpPeer)
	return ok && p.isAdministrator()
}
