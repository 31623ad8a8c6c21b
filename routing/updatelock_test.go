package routing

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
)

func TestOperatorGoesBeforeWaitingBackgroundWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newUpdateLock()
		running := l.lockInBackground(t.Context())
		var order []string
		go func() {
			ctx := l.lockInBackground(t.Context())
			defer l.unlock()
			if ctx.Err() == nil {
				order = append(order, "background")
			}
		}()
		synctest.Wait()
		for range 2 {
			go func() {
				l.lockForOperator()
				defer l.unlock()
				order = append(order, "operator")
			}()
		}
		<-running.Done()
		synctest.Wait()
		l.unlock()
		synctest.Wait()
		if want := []string{"operator", "operator", "background"}; !slices.Equal(order, want) {
			t.Errorf("got %v, want %v", order, want)
		}
	})
}

func TestOperatorInterruptsAPeriodicRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, reads := startLive(t, tenants, nil, nil), make(chan struct{}, 1)
		l.o.WithCredential = func(ctx context.Context) context.Context { // makes every read hang
			reads <- struct{}{}
			<-ctx.Done()
			return ctx
		}
		go l.Run(t.Context())
		<-reads
		l.Lock()
		if err := l.Table().directoryErr(); err != nil {
			t.Errorf("the read counts as failed: %v", err)
		}
		l.Unlock()
		synctest.Wait()
		if len(reads) == 0 {
			t.Error("the read was not repeated")
		}
	})
}
