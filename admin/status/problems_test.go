package status

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/actors/session"
)

func TestShortagesAreProblemsOfTheirOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, err := admission.New(admission.Options{
			MemoryLimit: 1 << 30, MemoryInUse: func() int64 { return 1 << 30 }, Pass: func() { <-time.After(time.Second) },
		})
		if err != nil {
			t.Fatal(err)
		}
		defer q.Close()
		n := &Node{Buckets: func() []Bucket { return nil }, Sessions: &session.Server{Admission: q, Metrics: &session.Metrics{}}}
		if got := n.problems(Health{}); len(got) > 0 {
			t.Errorf("a new node has the problems %v", got)
		}
		<-time.After(time.Minute)
		n.AliasShortage = func() bool { return true }
		var kinds []string
		for _, p := range n.problems(Health{}) {
			if kinds = append(kinds, p.Kind); p.Text == "" || !slices.Contains(ProblemKinds, p.Kind) {
				t.Errorf("%+v has no text, or no series in proxy_problems", p)
			}
		}
		if !slices.Equal(kinds, []string{"cpu", "memory", "aliases"}) {
			t.Errorf("the problems are %v", kinds)
		}
	})
}
