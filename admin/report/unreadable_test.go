package report

import (
	"strings"
	"testing"
)

func TestReportListsUnreadableCodeOfAllNodes(t *testing.T) {
	first, second := observation("b1", 40, 4), observation("b1", 40, 4)
	first.Unreadable = Unreadable{Modules: []string{"erp.dbo.Audit", "erp.dbo.Pay"}, Total: 2}
	second.Unreadable = Unreadable{Modules: []string{"crm.dbo.Rate", "erp.dbo.Audit"}, Total: 30}
	r := Build([]Part{partOf(PartVersion, first), partOf(PartVersion, second), partOf(PartVersion, observation("b1", 40, 4))}, now)
	notes := strings.Join(r.Buckets[0].Notes, "\n")
	for _, want := range []string{`"crm.dbo.Rate", "erp.dbo.Audit", "erp.dbo.Pay" and 27 more`, "pool.stateless_procedures"} {
		if strings.Count(notes, want) != 1 {
			t.Errorf("want %s once in:\n%s", want, notes)
		}
	}
}
