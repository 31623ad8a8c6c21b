package backend

import (
	"errors"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// Any login response parses to an Answer or an error.
func FuzzParseAnswer(f *testing.F) {
	for _, v := range []tds.Version{tds.V71, tds.V74} {
		l := *login()
		l.Version = v
		f.Add(tds.Done{}.Append(tdstest.LoginTokens(l), v), uint32(v))
		f.Add(tds.Done{Status: tds.DoneError}.Append((&tds.ServerError{Number: 18456, Text: "no"}).Append(nil, v), v), uint32(v))
	}
	f.Fuzz(func(t *testing.T, payload []byte, version uint32) {
		v, err := tds.Version(version).Normalize()
		if err != nil {
			return
		}
		a, err := parseLoginResponse(payload, v.Tokens(), 4096)
		if (a == nil) != (err != nil) {
			t.Errorf("answer %+v, error %v", a, err)
		}
		if refused := (*LoginError)(nil); errors.As(err, &refused) && len(refused.Errors) == 0 {
			t.Error("a refusal without a reason")
		}
	})
}
