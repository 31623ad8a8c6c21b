package command

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/internal/cli/verify"
	"sluice.internal/sluice.git/cmd/node/internal/testing/nodetest"
	"sluice.internal/sluice.git/sandbox"
)

func TestVerifyPrintsJSON(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	t.Setenv("SQLCMDPASSWORD", nodetest.Password)
	var out, errs bytes.Buffer
	if err := run(t.Context(), []string{"verify", "--json", "--verbose", "--timeout", "2m", "--scratch-database", "app1", fmt.Sprintf("sqlserver://sa@%s?database=app1", s.Addr())}, &out, &errs); err != nil {
		t.Fatalf("%v\n%s", err, &errs)
	}
	var report verify.Report
	if err := json.Unmarshal(out.Bytes(), &report); err != nil || report.Passed == 0 || report.Verdict.Transaction.Safety != verify.Safe || report.Passed+report.Skipped != len(report.Results) {
		t.Errorf("%v\n%s", err, &out)
	}
	if !strings.Contains(errs.String(), "PASS    SET ends with a procedure") || strings.Contains(out.String()+errs.String(), nodetest.Password) {
		t.Errorf("progress:\n%s", &errs)
	}
}

func TestVerifyExitsWith2OnFailure(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	s.SetFault(sandbox.Fault{Kind: sandbox.RejectReset, Connections: 2}) // the first login and the first check
	var out bytes.Buffer
	err := run(t.Context(), []string{"verify", "--timeout", "2m", fmt.Sprintf("sqlserver://sa:%s@%s", nodetest.Password, s.Addr())}, &out, io.Discard)
	if err == nil || exitStatus(err) != 2 {
		t.Errorf("error %v", err)
	}
	for _, want := range []string{"FAIL", "[reset-acknowledged]", "Consequence:", "Remedy:", "needs --scratch-database", "1 failed", "Session pooling:     not safe"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing from:\n%s", want, &out)
		}
	}
}

func TestVerifyErrorsContainNoPassword(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	valid := fmt.Sprintf("sqlserver://sa:hunter2@%s", s.Addr())
	for _, args := range [][]string{
		{},
		{"User", "Id=sa;Password=hunter2"},
		{"-Phunter2"},
		{"Password=hunter2"},
		{valid + "%"},
		{valid},
		{valid, "--json"},
		{valid, "--timeout", "0"},
		{valid + "?encrypt=true"},
	} {
		var out bytes.Buffer
		err := run(t.Context(), append([]string{"verify"}, args...), &out, &out)
		if err == nil || exitStatus(err) != 1 || strings.Contains(err.Error()+out.String(), "hunter2") {
			t.Errorf("%q: error %v, output %s", args, err, &out)
		}
	}
}
