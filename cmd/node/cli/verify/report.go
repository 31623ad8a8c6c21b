package verify

import "errors"

// Status is the outcome of a check.
type Status string

// The outcomes.
const (
	Passed       Status = "pass"
	Failed       Status = "fail"
	Skipped      Status = "skipped"      // the server or the login lacks the feature
	Inconclusive Status = "inconclusive" // every attempt met a transient failure
)

// Result is the outcome of one check. Consequence is set only if it failed, and Remedy only if it
// failed or has a warning.
type Result struct {
	ID          string  `json:"id"`
	Title       string  `json:"title"`
	Status      Status  `json:"status"`
	Detail      string  `json:"detail,omitempty"`
	Warning     string  `json:"warning,omitempty"`
	Consequence string  `json:"consequence,omitempty"`
	Remedy      string  `json:"remedy,omitempty"`
	Millis      float64 `json:"duration_ms,omitempty"` // the longest round trip, in a query check
	Retries     int     `json:"retries,omitempty"`

	remedy     remedy
	needsRetry bool // retry the check: this outcome counts only if it repeats
}

func (r Result) with(status Status, detail string) Result {
	r.Status, r.Detail = status, detail
	if status == Failed {
		r.Remedy = r.remedy.text
	} else {
		r.Consequence = ""
	}
	return r
}

// incomplete returns the result of a check that err has interrupted.
func (r Result) incomplete(what string, err error) Result {
	status := Failed
	r.needsRetry = transient(err)
	if r.needsRetry && !errors.Is(err, errCancelIgnored) {
		status = Inconclusive
	}
	return r.with(status, what+" did not complete: "+err.Error())
}

// orSkipped converts a skipError into a Skipped result.
func (r Result) orSkipped(err error) (Result, error) {
	if reason := skipError(""); errors.As(err, &reason) {
		return r.with(Skipped, string(reason)), nil
	}
	return r, err
}

// Report is the outcome of a run.
type Report struct {
	Sluice       string   `json:"sluice_version"`
	Server       string   `json:"server_version,omitempty"`
	Passed       int      `json:"passed"`
	Failed       int      `json:"failed"`
	Skipped      int      `json:"skipped"`
	Inconclusive int      `json:"inconclusive"`
	Error        string   `json:"error,omitempty"`   // why the run stopped early
	Verdict      *Verdict `json:"verdict,omitempty"` // nil if the run stopped early
	Cost         *Cost    `json:"cost,omitempty"`
	CostError    string   `json:"cost_error,omitempty"` // why there is no Cost
	Results      []Result `json:"checks"`
}

func (r *Report) add(result Result) {
	r.Results = append(r.Results, result)
	switch result.Status {
	case Passed:
		r.Passed++
	case Failed:
		r.Failed++
	case Skipped:
		r.Skipped++
	case Inconclusive:
		r.Inconclusive++
	}
}
