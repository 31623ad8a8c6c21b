package sessionpool

import (
	"slices"
	"testing"

	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/tds"
)

// The test input is the end of an RPC response, in SQL Server's format.
func TestRowsAndHandleOfACall(t *testing.T) {
	handle := func(name string, n byte) []byte {
		return tds.ReturnValue{Name: name, Status: 1, Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}, Value: []byte{4, n, 0, 0, 0}}.Append(nil, tds.V74)
	}
	rows := tds.Done{Kind: tds.TokenDoneInProc, Status: tds.DoneCount, Count: 5}.Append(nil, tds.V74)
	status, last := []byte{byte(tds.TokenReturnStatus), 0, 0, 0, 0}, tds.Done{Kind: tds.TokenDoneProc}.Append(nil, tds.V74)
	for name, c := range map[string]struct {
		tokens [][]byte
		rows   uint64
		handle int32
	}{
		"call":         {[][]byte{rows, status, last}, 5, 0},
		"prepared":     {[][]byte{status, handle("", 17), last}, 0, 17},
		"prepared run": {[][]byte{rows, status, handle("", 17), last}, 5, 17},
		"named":        {[][]byte{rows, status, handle("@handle", 18), last}, 5, 18},
		"alone":        {[][]byte{last}, 0, 0},
	} {
		f := &follower{pool: &Pool{format: response.Format{Version: tds.V74}}}
		f.pool.format.Begin(&f.walker, f)
		if err := f.walker.Walk(slices.Concat(c.tokens...)); err != nil || f.summary.Rows != c.rows || f.handle != c.handle {
			t.Errorf("%s: %d rows, handle %d, %v", name, f.summary.Rows, f.handle, err)
		}
	}
}
