package bucket

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/coderisk"
	"sluice.internal/sluice.git/internal/wait"
)

func TestRequestsWaitForDescriptors(t *testing.T) {
	x := pinTraffic(t, 8)
	x.st.fileCeiling = 2
	x.carryOut(x.st.tick(x.now, nil))
	x.run(time.Second)
	var release func()
	x.risky(coderisk.None, func(f func()) { release = f })
	x.risky(coderisk.None, holdForever)
	x.wantLeases(time.Second, 2)
	r := x.risky(coderisk.None, holdForever)
	x.wantLeases(time.Second, 2)
	if r.waitReason != wait.OutOfFiles || x.st.demand() != 0 {
		t.Errorf("the request waits for %q, and the bucket wants %d more slots", r.waitReason, x.st.demand())
	}
	x.st.fileCeiling = 1
	release()
	x.wantLeases(time.Second, 1)
	x.st.fileCeiling = 0
	x.carryOut(x.st.tick(x.now, nil))
	x.wantLeases(time.Second, 2)
}
