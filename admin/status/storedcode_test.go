package status

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/tds"
)

func TestCodeRowsAreBounded(t *testing.T) {
	t.Parallel()
	var problems []storedcode.Problem
	for i := range 2500 {
		problems = append(problems, storedcode.Problem{Database: fmt.Sprint("tenant", i), User: "reader", Err: storedcode.ErrPermission})
	}
	problems = append(problems, storedcode.Problem{Database: "zeta", Err: &tds.ServerError{Number: 1222}})
	rows := codeRows(storedcode.Status{Checked: 2501, Delay: 250 * time.Second}, problems, false)
	if len(rows) != maxProblemRows+3 {
		t.Errorf("%d rows", len(rows))
	}
	for _, want := range []string{"within 4m10s", `(permission): database "tenant0", login "reader"`, "in 2495 more", `(lock): database "zeta": SQL Server error 1222`} {
		if got := fmt.Sprint(rows); !strings.Contains(got, want) {
			t.Errorf("no %q in %s", want, got)
		}
	}
}

func TestFullPoolIsNotAFailureToRead(t *testing.T) {
	t.Parallel()
	p := storedcode.Problem{Database: "app1", Err: storedcode.WaitError{Err: context.DeadlineExceeded}}
	rows := codeRows(storedcode.Status{}, []storedcode.Problem{p, p}, false)
	if len(rows) != 1 || rows[0].why != "stored code: lookups are waiting for a free connection (catalogs: 2)" {
		t.Errorf("rows: %v", rows)
	}
}

func TestUnusableBucketLoginWarnsOfPins(t *testing.T) {
	for _, c := range []struct{ rejected, denied string }{{rejected: "reader"}, {denied: "reader"}} {
		p := storedcode.Problem{Database: "db", User: "tenant", Err: storedcode.ErrPermission, DeniedUser: c.denied}
		r := codeRows(storedcode.Status{RejectedUser: c.rejected}, []storedcode.Problem{p}, false)[0]
		if r.diagnosis != bucketLoginRejected && r.diagnosis != bucketLoginDenied || !strings.Contains(r.why, `"reader"`) || !strings.Contains(r.why, "stay pinned") {
			t.Errorf("%+v: %+v", c, r)
		}
	}
}
