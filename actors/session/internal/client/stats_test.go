package client

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/observation/workload"
	"sluice.internal/sluice.git/tds"
)

// A request without a statement shape (normalized text), such as one with the IGNORE bit, is
// not counted for the previous statement.
func TestRequestWithoutAStatement(t *testing.T) {
	c := idleConn(nil)
	c.Usage.Attach(new(bucket.Lease))
	for _, s := range []*workload.Shape{workload.Named("known"), nil} {
		c.Running(Statement{Shape: s}, c.Now())
		c.EndRequest(Result{At: c.Now(), Rows: 1})
	}
	c.Usage.Detach(c.acceptedAt.Add(time.Hour))
	c.Usage.Park(false)
	top, _ := c.host.Metrics.Statements.Top("", func(func(workload.Live)) {})
	if len(top) != 1 || top[0].Text != "known" || top[0].Calls != 1 || top[0].Kept >= time.Hour {
		t.Errorf("%+v", top)
	}
}

// BenchmarkStatementStats measures the cost of statement statistics per request.
func BenchmarkStatementStats(b *testing.B) {
	c := idleConn(nil)
	c.Bucket().Traffic = new(workload.Traffic)
	c.Usage.Attach(new(bucket.Lease))
	text := tds.AppendUTF16(nil, "SELECT o.id, o.total FROM orders o JOIN customers c ON c.id = o.customer WHERE o.placed > @p1 ORDER BY o.placed DESC")
	b.ReportAllocs()
	for b.Loop() {
		c.Running(c.Describe(tds.PacketSQLBatch, text), c.acceptedAt)
		c.EndRequest(Result{At: c.Now()})
	}
}
