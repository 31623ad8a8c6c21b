package session

// backlogBudget adapts a Server to backlog.Budget. The buffered responses of stalled clients count against
// the same memory limit as MARS results.
type backlogBudget Server

// Reserve implements backlog.Budget.
func (u *backlogBudget) Reserve(held, n int) bool {
	s := (*Server)(u)
	return s.limits().offerMARS && !s.Sends.Spent() && s.MARS.ReserveSpare(held, n)
}

// Release implements backlog.Budget.
func (u *backlogBudget) Release(n int) { u.MARS.Release(n) }
