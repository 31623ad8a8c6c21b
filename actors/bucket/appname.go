package bucket

import "time"

func (r *Request) takesOtherApp() bool { return r.Key.OtherApps && !r.OwnAppName }

// idleOfOtherApp returns idle connections that fit r except for the application name that the
// server shows, or nil. It is for requests that would otherwise replace a connection or wait:
// with more names in use than connections, nearly every request would log in.
func (s *state) idleOfOtherApp(r *Request, now time.Time) *idleStack {
	if !r.takesOtherApp() || r.Dedicated || s.conns.idle.len() == 0 || !s.proven(r, now) {
		return nil
	}
	var best *idleStack
	for k, stack := range s.conns.idle.byKey { // prefer the longest idle
		if len(stack.conns) == 0 || s.keptFrom(stack, r) {
			continue
		}
		if k.AppName = r.Key.AppName; k != r.Key {
			continue
		}
		if best == nil || stack.conns[0].IdleSince.Before(best.conns[0].IdleSince) {
			best = stack
		}
	}
	return best
}
