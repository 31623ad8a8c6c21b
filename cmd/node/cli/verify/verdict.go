package verify

import "slices"

// Safety is how safe a pooling mode is on a server.
type Safety string

// The levels of safety.
const (
	Safe    Safety = "safe"
	Limited Safety = "limited" // safe except for the features of the failed checks
	Unknown Safety = "unknown" // a relevant check was inconclusive, or an inspection check was skipped
	Unsafe  Safety = "unsafe"
)

func (s Safety) rank() int { return slices.Index([]Safety{Safe, Limited, Unknown, Unsafe}, s) }

// Verdict is the conclusion of a complete run.
type Verdict struct {
	Session     ModeVerdict `json:"session_pooling"`
	Transaction ModeVerdict `json:"transaction_pooling"`
	// Inspection is about pool.inspect_transactions. It is Safe only if all of its checks have passed.
	// It is Limited if the failures only keep connections.
	Inspection ModeVerdict `json:"transaction_inspection"`
	Settings   []Setting   `json:"settings"`
	// Kerberos lists the IDs of the Kerberos checks that failed or were inconclusive. Sluice relies on
	// what they test in order to pool Kerberos logins.
	Kerberos []string `json:"kerberos_failures,omitempty"`
}

// ModeVerdict is the verdict on one pooling mode, or on inspection.
type ModeVerdict struct {
	Safety  Safety   `json:"safety"`
	Because []string `json:"checks,omitempty"` // IDs of the checks that determine Safety
}

// Setting is a recommended configuration value.
type Setting struct {
	Key   string `json:"key"`
	Value string `json:"value"`
	Note  string `json:"note,omitempty"`
}

func (m *ModeVerdict) lower(to Safety, r Result) {
	if to == Safe {
		return
	}
	if r.Status != Failed {
		to = Unknown
	}
	if to.rank() > m.Safety.rank() {
		*m = ModeVerdict{Safety: to}
	}
	if to == m.Safety {
		m.Because = append(m.Because, r.ID)
	}
}

// resetCheckOffNote accompanies the advice to turn off pool.reset_check. It states the conditions that
// no scenario can test. Session pooling is excluded because it does not read stored code. State left
// by a procedure would go unnoticed, and reach the next client.
const resetCheckOffNote = "only if every bucket and route uses transaction pooling, and Sluice can read all procedures and triggers; unsafe in session pooling"

// verdictOn derives the verdict from the remedies of the checks that have not passed.
func verdictOn(results []Result) *Verdict {
	safe := ModeVerdict{Safety: Safe}
	v := &Verdict{Session: safe, Transaction: safe, Inspection: safe, Settings: []Setting{}}
	for _, r := range results {
		switch {
		case r.Status == Passed:
		case r.remedy == noInspection, r.remedy == noInspectionForTDS71 && r.Status != Skipped:
			v.Inspection.lower(Unsafe, r)
		case r.remedy == limitedInspection:
			v.Inspection.lower(Limited, r)
		}
		a := r.remedy
		if r.Status == Failed || r.Status == Inconclusive {
			v.Session.lower(a.session, r)
			v.Transaction.lower(a.transaction, r)
			if r.remedy == setUpKerberos {
				v.Kerberos = append(v.Kerberos, r.ID)
			}
		}
		s := Setting{Key: a.key, Value: a.value}
		switch {
		case r.ID == resetCheckOff && r.Status == Passed && v.Transaction.Safety.rank() <= Limited.rank(): // this check runs last, so the safety level is final
			s = Setting{"pool.reset_check", "false", resetCheckOffNote}
		case r.Remedy == "" || s.Key == "":
			continue
		}
		if !slices.Contains(v.Settings, s) {
			v.Settings = append(v.Settings, s)
		}
	}
	if v.Session.Safety == Unsafe && v.Transaction.Safety == Unsafe {
		v.Settings = v.Settings[:0] // no setting would help
	}
	return v
}
