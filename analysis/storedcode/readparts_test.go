package storedcode

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestLongTriggersAreReadInPartsOrPin(t *testing.T) {
	for partsFit, want := range map[bool]string{true: "open_key", false: "unseen_code"} {
		for _, first := range []string{"SELECT 1", "INSERT known VALUES (1)"} {
			simulate(t, func(r *rig) {
				r.set(faults{fails: func(q query) error {
					fits := !strings.Contains(q.sql, ".name = N't'") || partsFit && strings.Contains(q.sql, "object_id & 7")
					return map[bool]error{false: ErrTooLong}[fits]
				}})
				k := r.app("db")
				k.expect(first, "", writeT, want, "EXEC writes", want)
				k.expect(writeT, want, "INSERT known VALUES (1)", "")
			}, trigger("t", opensKey), trigger("known", "SELECT 1"), proc("writes", writeT))
		}
	}
}

func TestPartsAddUpToTheLookup(t *testing.T) {
	e := newEmulator(t)
	for i := range 5 {
		e.exec(fmt.Sprintf("CREATE TABLE t%d (a int DEFAULT @@SPID)", i), fmt.Sprintf("CREATE TRIGGER g%d ON t%[1]d AFTER INSERT AS RETURN", i))
	}
	ask := e.newQueryFunc(false)
	read := func(p lookupPart) []string {
		rows, err := ask(definitionsQuery("db", []*node{{lookup: lookup{kind: writeSummary, scope: inAnySchema, name: "*"}}}, false, p))
		if err != nil {
			t.Fatal(err)
		}
		return slices.DeleteFunc(rows, func(row string) bool { return row[0] == rowEnd })
	}
	var got []string
	for p := range lookupPart(lookupParts) {
		got = append(got, read(p+1)...)
	}
	want := read(allParts)
	slices.Sort(got)
	slices.Sort(want)
	if len(want) != 10 || !slices.Equal(got, want) {
		t.Errorf("the parts have %q, want %q", got, want)
	}
}
