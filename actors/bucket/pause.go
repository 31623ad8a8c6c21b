package bucket

import (
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/wait"
)

// Pause stops granting backends. Requests, transactions and backend logins in
// progress complete, and each backend is closed as soon as it is free. New
// requests wait in the queue until they time out. Logins that need no backend
// are still answered.
type Pause struct{}

// Resume undoes Pause.
type Resume struct{}

func (Pause) bucketMsg()  {}
func (Resume) bucketMsg() {}

// pause closes the idle connections. The others are closed later, by state.release and state.makeIdle.
func (s *state) pause() []effect {
	s.updateExpiries()
	s.paused = true
	return append(s.recallAll(s.now), s.closeIdle("paused")...)
}

func (s *state) resume() []effect {
	s.updateExpiries()
	s.paused = false
	return s.serveNext()
}

// attributeToPause makes a queue error report the pause, if the bucket is paused.
func (g *governor) attributeToPause(e *refusal.Error) {
	if !g.state.paused {
		return
	}
	switch e.Cause {
	case refusal.QueueTimeout, refusal.PoolExhausted:
		e.Cause = wait.BucketPaused.Describe().Error
		e.Detail = ""
		e.Remedy = ""
	case refusal.QueueFull:
		e.Detail = wait.BucketPaused.Text()
		e.Remedy = wait.BucketPaused.Describe().ClientRemedy
	}
}
