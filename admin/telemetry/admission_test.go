package telemetry

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/admission"
)

func TestAdmissionMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resume := make(chan struct{})
		q, err := admission.New(admission.Options{Pass: func() { <-resume }})
		if err != nil {
			t.Fatal(err)
		}
		defer q.Close()
		defer close(resume)
		m := NewMetrics()
		m.RegisterAdmission(q)
		go func() {
			_ = q.Wait(&admission.Waiter{Kind: admission.Login, Since: time.Now(), Deadline: time.Now().Add(time.Hour)}, nil)
		}()
		_ = q.Wait(&admission.Waiter{Kind: admission.Request, Since: time.Now(), Deadline: time.Now().Add(1500 * time.Millisecond)}, nil)
		var page strings.Builder
		m.Write(&page)
		for _, want := range []string{
			`proxy_admission_waiting{kind="login"} 1`,
			`proxy_admission_waits_total{kind="request",result="abandoned"} 1`,
			`proxy_admission_waits_total{kind="request",result="admitted"} 0`,
			`proxy_admission_wait_seconds_total{kind="request"} 1.5`,
		} {
			if !strings.Contains(page.String(), want+"\n") {
				t.Errorf("%s is missing", want)
			}
		}
	})
}
