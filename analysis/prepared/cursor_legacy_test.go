package prepared

import (
	"testing"

	"sluice.internal/sluice.git/tds"
)

// TDS 7.1 does not number output parameters, so a cursor's handle is found by its position.
func TestCursorHandleInTDS71(t *testing.T) {
	for _, tt := range []struct {
		proc    tds.ProcID
		outputs []byte
		want    int32
	}{
		{tds.ProcCursorOpen, []byte{77, 1, 4, 9}, 77},
		{tds.ProcCursorOpen, []byte{0, 1, 4, 9}, 0}, // the statement ran without a cursor
		{tds.ProcCursorExecute, []byte{77, 1, 4, 9}, 77},
		{tds.ProcCursorPrepExec, []byte{5, 77, 1, 4, 9}, 77},
	} {
		c := trackedCall{proc: tt.proc}
		for _, n := range tt.outputs {
			c.recordOutput(tds.ReturnValue{Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}, Value: []byte{4, n, 0, 0, 0}}, tds.V71)
		}
		if c.cursorHandle != tt.want {
			t.Errorf("%v with outputs %v: cursor %d, want %d", tt.proc, tt.outputs, c.cursorHandle, tt.want)
		}
	}
}
