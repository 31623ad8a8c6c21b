package statement

import "time"

// AssumeProbes applies the likely results of ContextQuestion and Question, for observe mode. It ends only
// pins that those queries ask about. likely is the same session's state, as tracked by Assume.
func (st *State) AssumeProbes(likely *State, now time.Time) {
	settings := st.Settings
	for i := range st.pins {
		switch p := &st.pins[i]; {
		case p.OfContext() && p.Reason == SetOption:
			settings.unknown &^= 1 << ContextInfo
		case p.OfContext():
			p.probed = true
			p.ended = settings.setKey(p.Name, "0", p.Reason == SessionContextReadOnly)
		case p.endedCondition() != "":
			// A pin that is not uncertain is probed only to confirm that it has ended with its transaction.
			p.ended = !p.uncertain || likely.find(p.Reason, p.Name, true) < 0
			p.uncertain = false
		}
	}
	st.drop(func(p *Pin) bool { return p.ended })
	asked := st.unknownReadable()
	settings = settings.Adopt(likely.Settings, asked)
	settings = settings.Adopt(Settings{}, settings.unknown&(asked|rowSuppressing))
	st.Settle(settings, now)
}
