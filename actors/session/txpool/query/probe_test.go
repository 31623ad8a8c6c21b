package query

import (
	"errors"
	"slices"
	"testing"

	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// script is a Runner that returns results in order, and records the batches.
type script struct {
	results []Result
	batches []string
}

func (s *script) Run(q Request) (Result, error) {
	b, err := tds.DecodeSQLBatch(q.Body, tds.V74)
	r := s.results[len(s.batches)]
	s.batches = append(s.batches, b.Text)
	return r, err
}

func prober(results ...Result) (Prober, *script) {
	s := &script{results: results}
	return Prober{s, response.Format{Version: tds.V74}}, s
}

// number is the result of a query for one int.
func number(n byte) Result {
	b := []byte{byte(tds.TokenColMetadata), 1, 0, 0, 0, 0, 0, 0, 0, byte(tds.TypeIntN), 4, 0, byte(tds.TokenRow), 4, n, 0, 0, 0}
	return Result{Payload: tds.Done{}.Append(b, tds.V74)}
}

var refused = Result{Summary: response.Summary{Error: &tds.ServerError{Number: 102}}}

func TestInTransaction(t *testing.T) {
	for name, c := range map[string]struct {
		keep       bool
		results    []Result
		open, kept bool
	}{
		"none":                {false, []Result{number(0)}, false, false},
		"open":                {false, []Result{number(2)}, true, false},
		"count kept":          {true, []Result{number(1)}, true, true},
		"no count to keep":    {true, []Result{number(0)}, false, false},
		"count not supported": {true, []Result{refused, number(1)}, true, false},
	} {
		p, s := prober(c.results...)
		if got, err := p.InTransaction(c.keep); err != nil || got.Open != c.open || got.KeptRowCount != c.kept || len(s.batches) != len(c.results) {
			t.Errorf("%s: %+v, %v, after %q", name, got, err, s.batches)
		}
	}
}

func TestSetRowCountReportsARefusal(t *testing.T) {
	p, s := prober(refused)
	ok, err := p.SetRowCount(CountOf(3), new(statement.Settings), 0)
	if want := []string{CountOf(3).Batch()}; ok || err != nil || !slices.Equal(s.batches, want) {
		t.Errorf("%v, %v, after %q", ok, err, s.batches)
	}
}

func TestProbeThatLeavesATransactionCostsTheBackend(t *testing.T) {
	r := number(1)
	r.Transaction = response.Transaction{Changed: true, Descriptor: 5}
	p, _ := prober(r, refused)
	if _, err := p.RowCount(); !errors.Is(err, ErrBeganTransaction) || Answered(err) {
		t.Error(err)
	}
	if _, err := p.RowCount(); err == nil || !Answered(err) {
		t.Error(err)
	}
}
