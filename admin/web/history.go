package web

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"sluice.internal/sluice.git/admin/report"
	"sluice.internal/sluice.git/observation/history"
)

// maxAskedLimit is the most connections that SQL Server accepts.
const maxAskedLimit = 32767

// history serves /debug/history with the day of the bucket in ?bucket=, for all nodes together.
func (p *Pages) history(w http.ResponseWriter, r *http.Request) {
	bucket, c := r.URL.Query().Get("bucket"), callerOf(r)
	if bucket == "" {
		http.Error(w, "bucket is required", http.StatusBadRequest)
		return
	}
	chart, found := p.History(r.Context(), c.name, c.role, bucket)
	if !found {
		http.Error(w, fmt.Sprintf("unknown bucket %q", bucket), http.StatusBadRequest)
		return
	}
	writeReport(w, nil, chart, nil)
}

// limitReport serves /debug/report/limit, which predicts the waits with ?limit= connections. It takes the parameters
// of /debug/report too.
func (p *Pages) limitReport(w http.ResponseWriter, r *http.Request) {
	q, c := r.URL.Query(), callerOf(r)
	query, queryErr := reportQuery(q)
	question, questionErr := limitQuestion(q)
	if err := cmp.Or(queryErr, questionErr); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	result := p.LimitReport(r.Context(), c.name, c.role, query, question)
	if query.Bucket != "" && len(result.Buckets) == 0 {
		http.Error(w, fmt.Sprintf("unknown bucket %q", query.Bucket), http.StatusBadRequest)
		return
	}
	writeReport(w, q, result, result.TextFor)
}

func limitQuestion(q url.Values) (report.Question, error) {
	limit, limitErr := strconv.Atoi(q.Get("limit"))
	safe, safeErr := time.ParseDuration(cmp.Or(q.Get("safe-wait"), report.SafeWait.String()))
	shortest, shortestErr := time.ParseDuration(cmp.Or(q.Get("min-duration"), report.MinDuration.String()))
	switch {
	case limitErr != nil || limit < 1 || limit > maxAskedLimit:
		return report.Question{}, fmt.Errorf("limit must be a number from 1 to %d", maxAskedLimit)
	case safeErr != nil || safe < time.Second || safe > report.SafeWait:
		return report.Question{}, fmt.Errorf("safe-wait must be a duration from 1s to %v", report.SafeWait)
	case shortestErr != nil || shortest < 0 || shortest > history.Length:
		return report.Question{}, errors.New("min-duration must be a duration of at most 24h")
	}
	return report.Question{Limit: limit, SafeWait: safe, MinDuration: shortest}, nil
}
