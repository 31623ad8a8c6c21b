package status

// explainOldAddresses returns the row of SHOW POOLING for a bucket whose host names cannot be looked up, or zero values.
func explainOldAddresses(b Bucket) (why finding, help string) {
	hosts := b.Gauges.OldAddresses.Load()
	if hosts == nil {
		return finding{}, ""
	}
	return oldAddresses.newFinding("DNS lookups fail, so the node connects to the last known addresses of %s", *hosts),
		"Restore DNS; the node's log has the error. Until then, the node cannot follow a DNS failover. Do not restart or upgrade the node, because a new process knows no addresses."
}
