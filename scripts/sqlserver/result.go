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
)

// result is the outcome of one step.
type result struct {
	Name        string
	Status      status
	Summary     string
	Took        time.Duration
	Attachments []attachment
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

// verifyResult interprets the JSON report, the text and the error of sluice verify.
func verifyResult(document []byte, text string, err error, inspects bool) result {
	type mode struct{ Safety string }
	var v struct {
		Passed, Failed, Skipped, Inconclusive int
		Verdict                               *struct {
			Session     mode `json:"session_pooling"`
			Transaction mode `json:"transaction_pooling"`
			Inspection  mode `json:"transaction_inspection"`
		}
		Checks []struct{ ID, Status, Detail string }
	}
	res := result{Status: failed}
	res.attach("output", text)
	if json.Unmarshal(document, &v) != nil || v.Verdict == nil {
		res.Summary = "no verdict"
		if err != nil {
			res.Summary += ": " + err.Error()
		}
	} else {
		verdict := func(m mode) string {
			return cmp.Or(map[string]string{"limited": "safe with limits", "unknown": "not established", "unsafe": "not safe"}[m.Safety], m.Safety)
		}
		res.Summary = fmt.Sprintf("session pooling: %s; transaction pooling: %s; checks: %d passed, %d failed, %d skipped, %d inconclusive",
			verdict(v.Verdict.Session), verdict(v.Verdict.Transaction), v.Passed, v.Failed, v.Skipped, v.Inconclusive)
		if inspects {
			res.Summary += "; inspection: " + verdict(v.Verdict.Inspection)
		}
		if err == nil && (!inspects || v.Verdict.Inspection.Safety == "safe") {
			res.Status = passed
		}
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
	total := 0
	for _, t := range run.tests {
		if n, err := strconv.Atoi(t.match(finishedPrograms)); err == nil {
			total += n
		}
		if missing := t.match(missingSituations); missing != "" {
			res.Summary += "; never occurred: " + missing
		}
	}
	switch {
	case res.Status != passed:
	case total == 0:
		res.Status, res.Summary = failed, "the test reported no programs"
	default:
		res.Summary = fmt.Sprintf("%d programs, no lost or partial transaction", total)
	}
	return res
}

var caseCounts = regexp.MustCompile(`drivers: (\d+ passed, \d+ failed, \d+ skipped)`)

func suiteResult(suite string, run *testRun) result {
	name := "TestDriversOnExternalServer/" + suite
	res := run.resultFor(name)
	var modes []string
	for _, mode := range []string{"session", "transaction"} {
		if t := run.find(name + "/" + mode); t != nil && t.match(caseCounts) != "" {
			modes = append(modes, mode+" pooling: "+t.match(caseCounts))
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
	case strings.Count(res.Summary, ": 0 passed") == 2:
		res.Status, res.Summary = skipped, "no case ran; "+res.Summary
	}
	return res
}
