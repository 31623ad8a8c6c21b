package client

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/report"
	"sluice.internal/sluice.git/internal/stats/tenantstats"
)

// charged returns the milliseconds that are recorded in the tenant table.
func charged(c *Conn) int {
	if top := c.host.Metrics.Tenants.Top(tenantstats.Use, 1, nil).Tenants; len(top) > 0 {
		return int(math.Round(top[0].Used * 1000))
	}
	return 0
}

// Short leases are added to the tenant table in batches, and the rest when the
// session ends. Until then they appear in the session's Standing.
func TestShortLeasesAreChargedInBatches(t *testing.T) {
	const flushCount, flushAfter = 32, time.Second // copies of the constants in package usage
	synctest.Test(t, func(t *testing.T) {
		c := idleConn(nil)
		lease := func() {
			c.Usage.Attach(&bucket.Lease{Granted: time.Now()})
			<-time.After(time.Millisecond)
			c.Usage.Detach(time.Now())
		}
		lease()
		if got := charged(c); got != 1 {
			t.Errorf("of the first lease %v ms are charged", got)
		}
		for range flushCount - 1 {
			lease()
		}
		if got := charged(c); got != 1 || standing(c).Held != (flushCount-1)*time.Millisecond {
			t.Errorf("%v ms are charged, %v are held back", got, standing(c).Held)
		}
		lease()
		if got := charged(c); got != flushCount+1 || standing(c).Held != 0 {
			t.Errorf("%v ms are charged in the end, %v held back", got, standing(c).Held)
		}
		lease()
		<-time.After(flushAfter)
		lease()
		if got := charged(c); got != flushCount+3 {
			t.Errorf("after a while %v ms are charged", got)
		}
		lease()
		c.Usage.Close(c.Age(), false)
		if got := charged(c); got != flushCount+4 {
			t.Errorf("at the end %v ms are charged", got)
		}
	})
}

func TestTransactionsAreTimed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := idleConn(nil)
		c.SetTransaction(OpenTransaction)
		<-time.After(time.Second)
		c.SetTransaction(OpenTransaction) // the next request of the same transaction
		<-time.After(time.Second)
		if s := standing(c); s.InTransaction != 2*time.Second || s.State != "idle_in_transaction" {
			t.Errorf("%+v", s)
		}
		c.SetTransaction(NoTransaction)
		if s := standing(c); s.InTransaction != 0 || s.State != "idle" {
			t.Errorf("%+v", s)
		}
	})
}

// BenchmarkTally measures the accounting of a request in transaction pooling, without histograms.
func BenchmarkTally(b *testing.B) {
	c := idleConn(nil)
	c.Bucket().Metrics.Requests[1] = new(count)
	l := &bucket.Lease{Granted: time.Now()}
	for b.Loop() {
		c.Wire.CountRequest(1)
		c.SetTransaction(NoTransaction)
		c.Usage.Attach(l)
		c.Usage.Detach(time.Now())
	}
}

func standing(c *Conn) report.Standing {
	s, _ := c.Status(c.Now()).Standing()
	return s
}
