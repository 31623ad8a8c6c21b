package command

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/cli/verify"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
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
	// Affects two connections: the initial login and the first check.
	s.SetFault(sandbox.Fault{Kind: sandbox.RejectReset, Connections: 2})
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

func TestVerifyABucketOrAFile(t *testing.T) {
	t.Parallel()
	s, o := nodetest.Server(t, sandbox.Options{}), operator{t, t.TempDir()}
	host, port, _ := strings.Cut(fmt.Sprint(s.Addr()), ":")
	o.write("buckets.yaml", fmt.Sprintf("buckets: [{id: b1, host: %[1]s, port: %[2]s, max_connections: 5, username: sa}, {id: b2, host: %[1]s, port: %[2]s, max_connections: 5}]", host, port))
	o.write("sluice.env", "SLUICE_BUCKETS_B1_PASSWORD="+nodetest.Password)
	file := o.write("appsettings.json", fmt.Sprintf("[\n\"Server=%[1]s;UID=sa;PWD=wrong\",\n\"Server=%[1]s;UID=sa;PWD=%[2]s\"]", s.Addr(), nodetest.Password))
	const loggedIn = "cannot log in to the scratch database" // this error ends the run after its first login
	for want, args := range map[string][]string{
		loggedIn:                     {"--bucket", "b1"},
		loggedIn + ":":               {file, "--line", "3"},
		"has no username":            {"--bucket", "b2"},
		`no bucket "b3"`:             {"--bucket", "b3"},
		"--line:\n  line 2: " + host: {file},
	} {
		o.do(1, append([]string{"verify", "--timeout", "2m", "--scratch-database", "missing"}, args...), want)
	}
}
