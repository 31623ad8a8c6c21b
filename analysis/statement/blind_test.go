package statement

import (
	"testing"

	"sluice.internal/sluice.git/tds"
)

// With Judge.Blind set, no method may analyze its input. Otherwise the leak tests that rely on Blind
// would prove nothing.
func TestBlindJudgeFindsNothing(t *testing.T) {
	text := tds.AppendUTF16(nil, "EXEC sp_getapplock 'r', 'Shared', 'Session'")
	call := tds.RPCHeader{Name: "sp_setapprole"}.Append(nil)
	for _, blind := range []bool{false, true} {
		j := Judge{Blind: blind, Version: tds.V74}
		scanned := func(k Kind, request []byte) Verdict {
			c := j.NewScan(k, Settings{})
			c.Add(request)
			return c.End()
		}
		walked := j.NewScan(RPCBody, Settings{})
		var w tds.RPCWalker
		w.Reset(j.Version, true)
		for w.Feed(call, true); w.Next(); {
			walked.Take(&w)
		}
		for name, v := range map[string]Verdict{
			"Batch": j.Batch(text, true, Settings{}), "Text": j.Text(text, true, Settings{}),
			"RPC": j.RPC(call, true, Settings{}), "Procedure": j.Procedure("sp_setapprole", Settings{}),
			"Scan of a batch": scanned(BatchText, text), "Scan of an RPC": scanned(RPCBody, call), "Take": walked.End(),
		} {
			if v.Pins() == blind || v.Harmless() != blind {
				t.Errorf("%s with Blind %v: pins %v, harmless %v", name, blind, v.Pins(), v.Harmless())
			}
		}
	}
}
