package node

import (
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pires/go-proxyproto"
)

// httpServers starts and stops a node's HTTP servers together.
type httpServers struct {
	ports     []httpPort
	accepting sync.WaitGroup
	clients   atomic.Int64
}

type httpPort struct {
	name     string
	server   *http.Server
	listener net.Listener
}

func (s *httpServers) add(name string, l net.Listener, h http.Handler) {
	server := &http.Server{
		Handler: h, ConnState: s.count, ConnContext: withHTTPPeer,
		ReadHeaderTimeout: 5 * time.Second, ReadTimeout: httpStallTimeout, IdleTimeout: time.Minute,
	}
	s.ports = append(s.ports, httpPort{name, server, l})
}

func (s *httpServers) count(_ net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		s.clients.Add(1)
	case http.StateClosed, http.StateHijacked:
		s.clients.Add(-1)
	default:
	}
}

// serve starts accepting. Load balancers may send a PROXY header with health checks too.
func (s *httpServers) serve(isBalancer func(net.Addr) bool, log *slog.Logger) {
	policy := func(c proxyproto.ConnPolicyOptions) (proxyproto.Policy, error) {
		if isBalancer(c.Upstream) {
			return proxyproto.USE, nil
		}
		return proxyproto.SKIP, nil
	}
	for _, p := range s.ports {
		l := &proxyproto.Listener{Listener: stallListener{p.listener}, ConnPolicy: policy, ReadHeaderTimeout: p.server.ReadHeaderTimeout}
		s.accepting.Go(func() {
			if err := p.server.Serve(l); !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
				log.Error("HTTP server stopped", "of", p.name, "err", err)
			}
		})
	}
}

// stopAccepting closes the ports. Unlike http.Server.Shutdown, it still serves the first request
// of a connection that has just been accepted.
func (s *httpServers) stopAccepting() {
	for _, p := range s.ports {
		_ = p.listener.Close()
		p.server.SetKeepAlivesEnabled(false)
	}
	s.accepting.Wait()
}

// httpGrace is how long HTTP requests may take to complete before an upgrade drains.
const httpGrace = time.Second

func (s *httpServers) awaitRequests() {
	for end := time.Now().Add(httpGrace); s.clients.Load() > 0 && time.Now().Before(end); {
		time.Sleep(drainPoll / 10)
	}
}

func (s *httpServers) close() {
	s.stopAccepting()
	for _, p := range s.ports {
		_ = p.server.Close()
	}
}
