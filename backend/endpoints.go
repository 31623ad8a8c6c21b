package backend

import (
	"context"
	"net/netip"
)

// Endpoints returns the IP addresses that host:port or host\instance leads to, each with that port or instance name.
// It returns none if the lookup fails, or if the host is a gateway, whose IP address identifies no server.
func Endpoints(ctx context.Context, lookup func(context.Context, string) ([]string, error), address string) (all []string) {
	if IsGateway(address) {
		return nil
	}
	ips := []string{hostOf(address)}
	if _, err := netip.ParseAddr(ips[0]); err != nil {
		ips, _ = lookup(ctx, ips[0])
	}
	for _, text := range ips {
		if ip, err := netip.ParseAddr(text); err == nil {
			all = append(all, endpoint(ip.Unmap().String(), address))
		}
	}
	return all
}
