package client

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/observation/workload"
)

func TestObstacleIsBlamedOnItsStatement(t *testing.T) {
	c := idleConn(nil)
	for _, step := range []struct {
		newLease  bool
		statement string
		obstacle  readonly.Obstacle
		want      string
	}{
		{true, "read", readonly.NotIdleLongEnough, ""},
		{false, "write", readonly.Writes, "write"},
		{false, "read", readonly.Writes, "write"},
		{false, "save", readonly.Nested, "save"},
		{true, "read", readonly.None, ""},
		{false, "write", readonly.Writes, "write"},
		{true, "other write", readonly.Writes, "other write"},
	} {
		if step.newLease {
			c.Usage.Detach(time.Now())
			c.Usage.Attach(&bucket.Lease{Granted: time.Now()})
		}
		c.Running(Statement{Shape: workload.Named(step.statement)}, time.Now())
		c.Usage.EndStatement(c.Age(), 0, false, false)
		c.SetObstacle(step.obstacle)
		c.Usage.Park(false)
		if got := c.Usage.Read(c.Age()).Blamed; got != step.want {
			t.Errorf("%+v: %q is blamed", step, got)
		}
	}
}
