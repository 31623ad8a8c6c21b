package configs

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
)

// maxFailoverHosts is the number of secondary replicas that an availability group can have.
const maxFailoverHosts = 8

// instanceName allows the 32 bytes that SQL Server Browser accepts (MC-SQLR 2.2.3).
var instanceName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_$#-]{0,31}$`)

// isServer reports whether s is a host or host\instance.
func isServer(s string) bool {
	host, instance, named := strings.Cut(s, `\`)
	return IsHost(host) && (!named || instanceName.MatchString(instance))
}

// failoverAddress turns an entry of failover_hosts into host:port or host\instance. A bare host
// gets defaultPort.
func failoverAddress(entry string, defaultPort int) (address string, ok bool) {
	if isServer(entry) {
		if strings.Contains(entry, `\`) {
			return entry, true
		}
		return net.JoinHostPort(entry, strconv.Itoa(defaultPort)), true
	}
	host, port, err := net.SplitHostPort(entry)
	if err != nil || !IsHost(host) {
		return entry, false
	}
	n, err := strconv.ParseUint(port, 10, 16)
	return net.JoinHostPort(host, strconv.Itoa(int(n))), err == nil && n > 0
}

// setAddresses sets the addresses of e from those of b.
func (e *EffectiveBucket) setAddresses(b Bucket) {
	e.Host, e.Instance, _ = strings.Cut(b.Host, `\`)
	port := cmp.Or(b.Port, defaultTDSPort)
	e.Port = b.Port
	if e.Instance == "" {
		e.Port = port
	}
	for _, entry := range b.FailoverHosts {
		address, _ := failoverAddress(entry, port)
		e.FailoverHosts = append(e.FailoverHosts, address)
	}
}

// hosts checks the host, port and failover_hosts of a bucket.
func (v *checker) hosts(i int, b Bucket) {
	want := `must be the host name or IP address of the SQL Server, or host\instance`
	if strings.Count(b.Host, ":") == 1 || strings.Contains(b.Host, ",") {
		want += "; set the port with the port key"
	}
	v.require(isServer(b.Host), bucketKey(i, "host"), b.Host, want)
	browsed := b.Port == 0 && strings.Contains(b.Host, `\`)
	v.require(browsed || b.Port >= 1 && b.Port <= maxPort, bucketKey(i, "port"), b.Port, "must be a port from 1 to 65535")

	key := bucketKey(i, "failover_hosts")
	v.require(len(b.FailoverHosts) <= maxFailoverHosts, key, len(b.FailoverHosts), fmt.Sprintf("must list at most %d hosts", maxFailoverHosts))
	var e EffectiveBucket
	e.setAddresses(b)
	seen := map[string]bool{strings.ToLower(e.Addr()): true}
	for j, entry := range b.FailoverHosts {
		_, ok := failoverAddress(entry, defaultTDSPort)
		// YAML splits [sql2,1500] into two entries, and a number alone is a valid host name.
		ok = ok && strings.Trim(entry, "0123456789") != ""
		v.require(ok, indexPath(key, j), entry, `must be host, host:port or host\instance`)
		address := strings.ToLower(e.FailoverHosts[j])
		v.require(!ok || !seen[address], indexPath(key, j), entry, "must differ from host and from the other failover_hosts")
		seen[address] = true
	}
}
