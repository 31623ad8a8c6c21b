package verify

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/cli/terminal"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

func outcome(t *testing.T, id string, status Status) Result {
	c := find(t, id)
	return Result{ID: id, Title: c.title, Consequence: c.consequence, remedy: c.remedy}.with(status, "a finding")
}

func TestVerdict(t *testing.T) {
	t.Parallel()
	failed := func(id string) Result { return outcome(t, id, Failed) }
	for want, results := range map[string][]Result{
		"{{safe []} {safe []} []}":                                                    {outcome(t, "query-setup", Passed), outcome(t, "reset-database", Skipped)},
		"{{safe []} {limited [query-catalog-search]} []}":                             {failed("query-catalog-search")},
		"{{safe []} {unsafe [query-setup]} [{buckets[].pooling session }]}":           {failed("query-catalog-search"), failed("query-setup"), outcome(t, "use-rpc", Inconclusive)},
		"{{safe []} {safe []} [{pool.ask_transactions always }]}":                     {failed("transaction-commit"), failed("query-setup-begin")},
		"{{safe []} {limited [comment-carriage-return]} []}":                          {failed("comment-carriage-return")},
		"{{safe []} {unknown [query-setup]} []}":                                      {failed("query-catalog-search"), outcome(t, "query-setup", Inconclusive)},
		"{{unsafe [reset-acknowledged]} {unsafe [reset-acknowledged]} []}":            {failed("reset-acknowledged"), failed("transaction-commit")},
		"{{limited [reset-database]} {limited [reset-database identity-restore]} []}": {failed("reset-database"), failed("identity-restore")},
	} {
		v := verdictOn(results)
		if got := fmt.Sprintf("{%v %v %v}", v.Session, v.Transaction, v.Settings); got != want || v.Kerberos != nil {
			t.Errorf("got %v, want %s", v, want)
		}
	}
}

// The reset check may be turned off only if the scenarios then show no leak.
func TestResetCheckIsRecommendedOffOnlyWithoutLeaks(t *testing.T) {
	t.Parallel()
	_, s := embedded(t, sandbox.Options{})
	scenarios := []scenario{isolationScenario("leak", "Leak", 1, setOptions, readOptions)}
	direct, err := scenarios[0].play(t.Context(), s, options())
	if err != nil {
		t.Fatal(err)
	}
	afterReset := func(sql string) violation {
		return violation{request: func(m *tds.Message, v tds.Version) {
			if b, err := tds.DecodeSQLBatch(m.Payload, v); err == nil && m.Type == tds.PacketSQLBatch && m.Status&tds.StatusReset != 0 {
				b.Text = sql + " " + b.Text
				m.Payload = b.Append(nil, v)
			}
		}}
	}
	for kept, recommended := range map[string]bool{setKey: true, "SET LOCK_TIMEOUT 54321": false} {
		r, err := compareWithoutResetCheck(t.Context(), relay(t, s, afterReset(kept)), options(), scenarios, []transcript{direct})
		if v := verdictOn([]Result{r}); err != nil || strings.Contains(fmt.Sprint(v.Settings), "pool.reset_check false") != recommended {
			t.Errorf("with %s: %+v, %+v, %v", kept, r, v, err)
		}
	}
}

func TestResetCheckIsRecommendedOffOnlyForSafeTransactionPooling(t *testing.T) {
	t.Parallel()
	for status, recommended := range map[Status]bool{Passed: true, Failed: false, Inconclusive: false} {
		v := verdictOn([]Result{{Status: status, remedy: sessionPooling}, {ID: resetCheckOff, Status: Passed}})
		got := fmt.Sprint(v.Settings)
		if strings.Contains(got, "pool.reset_check") != recommended || strings.Contains(got, "unsafe in session pooling") != recommended {
			t.Errorf("%v: %s", status, got)
		}
	}
}

func TestSummaryIsShortAndFitsTheTerminal(t *testing.T) {
	t.Parallel()
	var report Report
	for _, c := range allChecks() {
		r := outcome(t, c.id, Passed)
		switch {
		case strings.HasPrefix(c.id, "query-catalog"):
			r = outcome(t, c.id, Failed)
			r.Detail = "denied\x1b[2J"
		case len(c.objects) > 0:
			r = outcome(t, c.id, Skipped)
		case c.id == "query-setup":
			r.Millis, r.Warning = 700, "Slow: 700ms."
		}
		report.add(r)
	}
	report.Verdict = verdictOn(report.Results)
	var plain, colored strings.Builder
	Printer{Out: &plain, Screen: terminal.Screen{Width: 80}}.Summary(report)
	Printer{Out: &colored, Screen: terminal.Screen{Color: true}}.Summary(report)
	text := plain.String()
	for want, count := range map[string]int{
		"PASS": 1, "SKIPPED": 1, "Remedy:": 1, "FAIL": 14, "WARNING": 1, "median 700.0 ms": 1, "\x1b": 0,
		"Session pooling:     safe\n": 1, "Transaction pooling: safe with limits": 1,
	} {
		if strings.Count(text, want) != count {
			t.Errorf("want %q %d times in\n%s", want, count, text)
		}
	}
	for line := range strings.Lines(text) {
		if len(line) > 81 {
			t.Errorf("too long: %s", line)
		}
	}
	if !strings.Contains(colored.String(), "\x1b[31mFAIL") {
		t.Errorf("no color in %q", &colored)
	}
}

func TestVerdictOnInspection(t *testing.T) {
	t.Parallel()
	const unknown = "not established, so leave pool.inspect_transactions off; see "
	passed, skipped := outcome(t, "inspect-read", Passed), outcome(t, "inspect-write-table", Skipped)
	for want, results := range map[string][]Result{
		"safe":                           {passed, outcome(t, "reset-database", Skipped)},
		unknown + "inspect-write-table":  {passed, skipped},
		unknown + "query-inspect":        {passed, outcome(t, "query-inspect", Inconclusive)},
		"not safe; see inspect-app-lock": {skipped, outcome(t, "inspect-app-lock", Failed)},
	} {
		var out strings.Builder
		Printer{Out: &out}.Summary(Report{Results: results, Verdict: verdictOn(results)})
		if !strings.Contains(out.String(), "Transaction pooling: safe\nInspection:          "+want+"\n") {
			t.Errorf("want %q in\n%s", want, &out)
		}
	}
}
