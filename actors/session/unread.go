package session

// backlogBudget adapts a Server to backlog.Budget. Stalled clients share the memory of MARS.
type backlogBudget Server

// Reserve implements backlog.Budget.
func (u *backlogBudget) Reserve(held, n int) bool {
	s := (*Server)(u)
	return s.limits().offerMARS && !s.Sends.Spent() && s.MARS.ReserveSpare(held, n)
}

// Release implements backlog.Budget.
func (u *backlogBudget) Release(n int) { u.MARS.Release(n) }
