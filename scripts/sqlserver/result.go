package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

type status string

const (
	passed  status = "passed"
	failed  status = "FAILED"
	skipped status = "skipped" // a prerequisite is not installed, or no case applies
	notRun  status = "not run"

	inconclusive status = "inconclusive" // the step found no fault of Sluice, but left a question open
)

// result is the outcome of one step.
type result struct {
	Name        string
	Status      status
	Summary     string
	Took        time.Duration
	Attachments []attachment
	Untested    bool // a failure says nothing about Sluice, as after an interruption
}

type attachment struct{ Title, Text string }

func (r *result) attach(title, text string) {
	if strings.TrimSpace(text) != "" {
		r.Attachments = append(r.Attachments, attachment{title, text})
	}
}

// failure returns a failed result. The error's first line is its summary, and the rest is attached.
func failure(err error) result {
	summary, output, _ := strings.Cut(err.Error(), "\n")
	res := result{Status: failed, Summary: summary}
	res.attach("output", output)
	return res
}

// verifyReport is the JSON report of sluice verify.
type verifyReport struct {
	Passed, Failed, Skipped, Inconclusive int
	Verdict                               *struct {
		Session     modeVerdict `json:"session_pooling"`
		Transaction modeVerdict `json:"transaction_pooling"`
		Inspection  modeVerdict `json:"transaction_inspection"`
	}
	Checks []struct{ ID, Status, Detail string }
}

type modeVerdict struct {
	Safety string
	Checks []string // those that determine Safety
}

// status judges a report that has a verdict. err is the command's error.
func (v *verifyReport) status(err error, inspects bool) status {
	safeOrUnknown := func(m modeVerdict) bool { return m.Safety == "safe" || m.Safety == "unknown" }
	inspection, notPassed, accepted := v.Verdict.Inspection, v.Failed+v.Inconclusive, 0
	if inspection.Safety == "limited" { // these failures only keep connections
		accepted = len(inspection.Checks)
	}
	switch {
	case !safeOrUnknown(v.Verdict.Session), !safeOrUnknown(v.Verdict.Transaction), inspection.Safety == "unsafe":
		return failed
	case err != nil && (notPassed == 0 || !isExitError(err)):
		return failed
	case notPassed > accepted, inspects && inspection.Safety != "safe" && inspection.Safety != "limited":
		return inconclusive
	}
	return passed
}

// verifyResult interprets the JSON report, the text and the error of sluice verify.
func verifyResult(document []byte, text string, err error, inspects bool) result {
	var v verifyReport
	res := result{Status: failed}
	res.attach("output", text)
	if json.Unmarshal(document, &v) != nil || v.Verdict == nil {
		res.Summary = "no verdict"
		res.Untested = true
		if err != nil {
			res.Summary += ": " + err.Error()
		}
	} else {
		verdict := func(m modeVerdict) string {
			return cmp.Or(map[string]string{"limited": "safe with limits", "unknown": "not established", "unsafe": "not safe"}[m.Safety], m.Safety)
		}
		res.Summary = fmt.Sprintf("session pooling: %s; transaction pooling: %s; checks: %d passed, %d failed, %d skipped, %d inconclusive",
			verdict(v.Verdict.Session), verdict(v.Verdict.Transaction), v.Passed, v.Failed, v.Skipped, v.Inconclusive)
		if inspects {
			res.Summary += "; inspection: " + verdict(v.Verdict.Inspection)
		}
		res.Status = v.status(err, inspects)
	}
	// Attach the passed checks too, because they record how the server behaves.
	var checks excerpt
	for _, c := range v.Checks {
		fmt.Fprintln(&checks, strings.TrimSuffix(fmt.Sprintf("%-7s %s: %s", c.Status, c.ID, c.Detail), ": "))
	}
	res.attach("all checks", checks.String())
	return res
}

var comparedResponses = regexp.MustCompile(`(\d+) answers compared`)

var neverSucceeded = regexp.MustCompile(`never succeeded: .*`)

func oracleResult(run *testRun) result {
	res := run.resultFor("TestLeakOracle")
	var list strings.Builder
	total := 0
	for _, t := range run.tests {
		fmt.Fprintf(&list, "%-7s %s", t.status, t.name)
		if n, err := strconv.Atoi(t.match(comparedResponses)); err == nil {
			total += n
			fmt.Fprintf(&list, ": %d responses compared", n)
		} else if t.status == skipped {
			fmt.Fprintf(&list, ": %s", t.skipReason())
		}
		fmt.Fprintln(&list)
	}
	switch {
	case res.Status != passed:
	case total == 0:
		res.Status, res.Summary = failed, "the test reported no compared responses"
	default:
		res.Summary = fmt.Sprintf("%d responses compared, no difference", total)
	}
	if t := run.find("TestLeakOracle"); t != nil {
		res.attach("steps that never succeeded", strings.Join(neverSucceeded.FindAllString(t.output.String(), -1), "\n"))
	}
	res.attach("all tests", list.String())
	return res
}

var finishedPrograms = regexp.MustCompile(`(?m)(\d+)  programs$`)

var missingSituations = regexp.MustCompile(`these situations never occurred: (.*)`)

func transactionsResult(run *testRun) result {
	res := run.resultFor("TestProgramStoresWholeTransactions")
	total, gaps := 0, ""
	for _, t := range run.tests {
		if n, err := strconv.Atoi(t.match(finishedPrograms)); err == nil {
			total += n
		}
		if missing := t.match(missingSituations); missing != "" {
			gaps += "; never occurred: " + missing
		}
	}
	switch {
	case res.Status != passed:
	case total == 0:
		res.Status, res.Summary = failed, "the test reported no programs"
	default:
		res.Summary = fmt.Sprintf("%d programs, no lost or partial transaction", total)
		if gaps != "" {
			res.Status = inconclusive
		}
	}
	res.Summary += gaps
	return res
}

func savedTablesResult(run *testRun) result {
	res := run.resultFor("TestFeatures")
	if res.Status == passed {
		res.Summary = fmt.Sprintf("%d cases, no difference after a restore", len(run.tests)-1)
	}
	return res
}

// blockedResult is inconclusive if a scenario was skipped, because the server did not block its requests.
func blockedResult(run *testRun) result {
	res := run.resultFor("TestLockDelaysOnlyItsWaiters")
	if res.Status != passed {
		return res
	}
	counts := map[status]int{}
	for _, t := range run.tests[1:] {
		counts[t.status]++
		if t.status == skipped {
			res.Status = inconclusive
			res.attach(t.name, t.skipReason())
		}
	}
	res.Summary = fmt.Sprintf("%d scenarios passed, %d skipped", counts[passed], counts[skipped])
	return res
}

var caseCounts = regexp.MustCompile(`drivers: (\d+ passed, \d+ failed, \d+ skipped(?:, \d+ inconclusive)?)`)

func suiteResult(suite string, run *testRun) result {
	name := "TestDriversOnExternalServer/" + suite
	res := run.resultFor(name)
	var modes []string
	failsDirectly := false
	for _, mode := range []string{"session", "transaction"} {
		if t := run.find(name + "/" + mode); t != nil && t.match(caseCounts) != "" {
			modes = append(modes, mode+" pooling: "+t.match(caseCounts))
			if t.status == passed && strings.HasSuffix(t.match(caseCounts), "inconclusive") {
				failsDirectly = true
				res.attach("inconclusive cases in "+mode+" pooling", t.output.String())
			}
		}
	}
	var readers strings.Builder
	for _, t := range run.tests {
		if name, ok := strings.CutPrefix(t.name, "TestDriversShareConnectionsWithAutocommitOff/"); ok {
			fmt.Fprintf(&readers, "%-7s %s\n", t.status, name)
		}
	}
	res.attach("autocommit off in a scarce pool", readers.String())
	if len(modes) == 2 && (res.Status == passed || run.hasFailed(name)) { // otherwise the summary names the cause
		res.Summary = strings.Join(modes, "; ")
	}
	switch {
	case res.Status != passed:
	case len(modes) != 2:
		res.Status, res.Summary = failed, "the test did not report its cases in both pooling modes"
	case failsDirectly:
		res.Status = inconclusive
	case strings.Count(res.Summary, ": 0 passed") == 2:
		res.Status, res.Summary = skipped, "no case ran; "+res.Summary
	}
	return res
}
