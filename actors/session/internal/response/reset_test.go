package response

import (
	"math/rand/v2"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// Without an acknowledgement, output still shows that the request has run.
func TestOutputDisprovesARefusal(t *testing.T) {
	inProcedure := (&tds.ServerError{Number: 18456, Class: 14, Proc: "PostInvoice"}).Append(nil, tds.V74)
	counted := tds.Done{Status: tds.DoneMore | tds.DoneCount, Count: 1}.Append(nil, tds.V74)
	for name, tokens := range map[string][][]byte{
		"a procedure": {inProcedure, message(596, 21, "")},
		"a row count": {counted, message(18456, 14, ""), message(596, 21, "")},
	} {
		if summarize(t, 4096, tokens...).RefusedReset(tds.V74) {
			t.Errorf("%s: refused", name)
		}
	}
}

// The relay forwards a response once MayRefuseReset is false, so no later token may prove a refusal.
func TestRefusalIsNotProvedLate(t *testing.T) {
	tokens := [][]byte{
		message(18456, 14, ""), message(18056, 20, ""), message(596, 21, ""), message(55555, 16, ""),
		tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil),
		{byte(tds.TokenReturnStatus), 0, 0, 0, 0},
	}
	done := tds.Done{Status: tds.DoneError}.Append(nil, tds.V74)
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var response [][]byte
		for range random.IntN(5) {
			response = append(response, tokens[random.IntN(len(tokens))])
		}
		response = append(response, done)
		for _, v := range []tds.Version{tds.V71, tds.V74} {
			refused := summarize(t, 4096, response...).RefusedReset(v)
			for n := range response {
				if start := summarize(t, 4096, response[:n]...); refused && !start.RefusedReset(v) && !start.MayRefuseReset(v) {
					t.Fatalf("%v: % x is forwarded after %d tokens", v, response, n)
				}
			}
		}
	}
}
