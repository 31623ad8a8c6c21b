package node

import (
	"fmt"
	"net"
	"net/netip"
	"strings"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/configs"
)

// serverIdentity identifies the server that a connection has reached.
type serverIdentity struct {
	endpoint netip.AddrPort
	name     string // @@SERVERNAME in lower case; "" without a login
}

func identify(remote net.Addr, name string) serverIdentity {
	endpoint, _ := netip.ParseAddrPort(remote.String()) // always valid for TCP
	ip := endpoint.Addr().Unmap()
	if ip == netip.IPv6Loopback() { // localhost resolves to both ::1 and 127.0.0.1
		ip = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return serverIdentity{netip.AddrPortFrom(ip, endpoint.Port()), strings.ToLower(name)}
}

// SameServers warns of buckets that have different addresses but reach the same server. That server
// could get the sum of their limits. tried[i] is the result of TryServer for buckets[i].
func SameServers(buckets []configs.EffectiveBucket, tried []Trial) (warnings []string) {
	const advice = "the sum of their max_connections; merge them into one bucket"
	for i, b := range buckets {
		for j, a := range buckets[:i] {
			x, y := tried[j].server, tried[i].server
			named := x.name != "" && y.name != ""
			switch {
			case strings.EqualFold(a.Addr(), b.Addr()): // package configs already warns of identical addresses
				continue
			case !x.endpoint.IsValid() || x.endpoint.Port() != y.endpoint.Port(), named && x.name != y.name:
				continue
			case x.endpoint == y.endpoint && (named || !backend.IsGateway(a.Host) && !backend.IsGateway(b.Host)):
				warnings = append(warnings, fmt.Sprintf("buckets %s and %s are the same server %s, which can get %s", a.ID, b.ID, x.endpoint, advice))
			case named:
				warnings = append(warnings, fmt.Sprintf("buckets %s and %s both report the server name %q; if they are one server, it can get %s", a.ID, b.ID, x.name, advice))
			default:
				continue
			}
			break
		}
	}
	return warnings
}
