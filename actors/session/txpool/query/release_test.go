package query

import (
	"errors"
	"slices"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// texts is the result of a batch that selects each value in turn.
func texts(values ...string) (r Result) {
	for _, value := range values {
		text := tds.AppendUTF16(nil, value)
		column := []byte{byte(tds.TokenColMetadata), 1, 0, 0, 0, 0, 0, 0, 0, byte(tds.TypeNVarChar), 200, 0, 0, 0, 0, 0, 0, 0}
		r.Payload = tds.Done{}.Append(slices.Concat(r.Payload, column, []byte{byte(tds.TokenRow), byte(len(text)), 0}, text), tds.V74)
	}
	return r
}

func TestSaveAndEnd(t *testing.T) {
	lockTimeout := &tds.ServerError{Number: 1222, Class: 16}
	failedAfter := func(r Result) Result {
		r.Payload = lockTimeout.Append(r.Payload, tds.V74)
		r.Error = lockTimeout
		return r
	}
	read := SavedEnd{Read: true, Values: Lasting{"7", "8"}, Rows: CountOf(3)}
	ended := read
	ended.Ended = true
	for name, c := range map[string]struct {
		result Result
		want   SavedEnd
		err    error
	}{
		"ended":                     {texts("3|7|8", "1"), ended, nil},
		"not confirmed":             {texts("3|7|8", "0"), read, nil},
		"too many rows":             {texts("70000||", "0"), SavedEnd{Read: true, KeptRowCount: true}, nil},
		"too many to restore":       {texts("100000001||", "0"), SavedEnd{Read: true}, nil},
		"an error after the values": {failedAfter(texts("3|7|8")), read, lockTimeout},
		"an error in the restore":   {failedAfter(texts("70000||", "0")), SavedEnd{Read: true}, lockTimeout},
		"an error at the start":     {failedAfter(texts()), SavedEnd{}, lockTimeout},
		"no outcome":                {texts("3|7|8"), read, errUnknownOutcome},
		"no values":                 {texts("1"), SavedEnd{}, errUnknownOutcome},
		"other values":              {texts("x", "1"), SavedEnd{}, errUnknownOutcome},
	} {
		p, _ := prober(c.result)
		if got, err := p.SaveAndEnd(false, 0, ""); got != c.want || !errors.Is(err, c.err) {
			t.Errorf("%s: %+v, %v; want %+v, %v", name, got, err, c.want, c.err)
		}
	}
}
