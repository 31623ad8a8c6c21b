package status

// HostNameRemedy is the advice for server logins that host names cause.
const HostNameRemedy = "Remove unused calls of HOST_NAME() and HOST_ID(), or allow a connection for each host. " +
	"pool.match_host_name: false also avoids these logins, but HOST_NAME() then returns the node's name. That changes stored data, and is wrong where the name is a key."

// FrequentHostLogins reports whether the logins that host names have caused deserve advice: at least 20, and one for
// every 20 requests.
func FrequentHostLogins(logins, requests int64) bool { return logins >= 20 && 20*logins >= requests }

// explainHostLogins returns the row of SHOW POOLING for a bucket with frequent such logins in the last minute, or
// zero values.
func (n *Node) explainHostLogins(b Bucket) (why finding, help string) {
	then := n.history.ago(int(rateWindowRecords))
	logins := b.Gauges.HostEvictions.Load() - then.hostLogins[b.ID]
	requests := int64(b.Traffic.Requests.Load() - then.byBucket[b.ID].all)
	if requests < 0 || !FrequentHostLogins(logins, requests) { // a recreated bucket has lower counts
		return finding{}, ""
	}
	return hostNameLogins.newFinding("%d server logins for %d recent requests, because clients need connections with their own host name", logins, requests),
		HostNameRemedy + " SHOW POOLING names stored code with such a call."
}
