package configs

import (
	"fmt"
	"net/netip"
	"strings"
)

// Balancers returns the networks listed in proxy_protocol_from.
func (p Proxy) Balancers() []netip.Prefix {
	var all []netip.Prefix
	for _, s := range p.ProxyProtocolFrom {
		if n, ok := parseNetwork(s); ok {
			all = append(all, n)
		}
	}
	return all
}

// parseNetwork parses a CIDR network such as 10.0.0.0/8, or a single address.
func parseNetwork(s string) (netip.Prefix, bool) {
	s = strings.TrimSpace(s)
	if !strings.Contains(s, "/") {
		a, err := netip.ParseAddr(s)
		if err != nil || a.Zone() != "" {
			return netip.Prefix{}, false
		}
		a = a.Unmap()
		return netip.PrefixFrom(a, a.BitLen()), true
	}
	n, err := netip.ParsePrefix(s)
	return n.Masked(), err == nil
}

func (v *checker) balancers() {
	for i, s := range v.c.Proxy.ProxyProtocolFrom {
		_, ok := parseNetwork(s)
		v.require(ok, fmt.Sprintf("proxy.proxy_protocol_from[%d]", i), s, "must be an IP address, or a network such as 10.0.0.0/8")
	}
}
