package command

import (
	"encoding/json"
	"net"
	"strings"
	"testing"

	"sluice.internal/sluice.git/admin/report"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// The history has what the old process held before the upgrade, and adds what that process still holds afterwards.
func TestProgramKeepsItsHistoryInAnUpgrade(t *testing.T) {
	t.Parallel()
	withAndWithoutRedis(t, func(t *testing.T, p *program, port net.Addr) {
		t.Parallel()
		day := func() report.LimitBucket {
			var r report.LimitReport
			out := p.output("report", "--limit", "9", "--min-duration", "0", "--json")
			if err := json.NewDecoder(strings.NewReader(out)).Decode(&r); err != nil || len(r.Buckets) != 1 {
				t.Fatalf("%v: %s", err, out)
			}
			return r.Buckets[0]
		}
		p.start()
		pinnedClient(t, port)
		pinnedClient(t, port)
		nodetest.Eventually(t, "an interval with the pins has ended", func() bool { d := day(); return d.Held == 2 && d.Measured >= 30 })
		before := day()
		p.upgrade()
		if after := day(); !after.From.Equal(before.From) || after.Held != 2 || after.Answer != report.Enough {
			t.Errorf("before the upgrade: %+v\nafterwards: %+v", before, after)
		}
		pinnedClient(t, port)
		nodetest.Eventually(t, "the pins of both processes are added", func() bool { return day().Pins >= 3 })
		if after := day(); after.Pins != 3 || after.Incomplete {
			t.Errorf("%+v", after)
		}
	})
}
