package statement

import (
	"math/rand/v2"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// commentEnds lists text that may follow a line comment, and whether that text ends the comment.
// U+010D and U+0D0A contain the byte of a carriage return.
var commentEnds = map[string]bool{
	"\r": true, "\n": true, "\r\n": true, "\n\r": true, "\r\r": true, "\r-- two\r": true,
	"\t": false, "\v": false, "\f": false, "\u0085": false, "\u2028": false, "\u010D": false, "\u0D0A": false,
}

func TestEndOfLineComment(t *testing.T) {
	code, rnd := dynamicFakeCode(), rand.New(rand.NewPCG(5, 6))
	j := Judge{Code: code}
	sc := j.NewScan(BatchText, Settings{})
	for end, ends := range commentEnds {
		text, want := "SELECT 1 -- one /* ["+end+"EXEC OpenKeys", ""
		if ends {
			want = openKey
		}
		code.modules["p"] = j.Module("CREATE PROC p AS " + text)
		prepExec := nvarchar(nvarchar(intParam(tds.RPCHeader{ProcID: tds.ProcPrepExec}.Append(nil), "", 0), "", ""), "", text)
		for form, v := range map[string]Verdict{
			"batch":         j.Batch(u16(text), true, Settings{}),
			"single bytes":  inParts(sc, BatchText, u16(text), 1, rnd),
			"parts":         inParts(sc, BatchText, u16(text), 9, rnd),
			"sp_executesql": j.RPC(executeSQL(text, ""), true, Settings{}),
			"sp_prepexec":   j.RPC(prepExec, true, Settings{}),
			"EXEC":          j.Batch(u16("EXEC (N'"+text+"')"), true, Settings{}),
			"variable":      j.Batch(u16("DECLARE @q nvarchar(99) = N'"+text+"' EXEC (@q)"), true, Settings{}),
			"procedure":     j.RPC(byName("p"), true, Settings{}),
		} {
			if got := formatVerdict(&v, 0); got != want {
				t.Errorf("%s, %q: got %q, want %q", form, end, got, want)
			}
		}
	}
}

func TestLineCommentSplitAtEveryByte(t *testing.T) {
	text := u16("SELECT 1 -- it's\rSET LOCK_TIMEOUT 5 --\r\nSET NOCOUNT ON --\r")
	want := Judge{}.Batch(u16("SELECT 1 SET LOCK_TIMEOUT 5 SET NOCOUNT ON"), true, Settings{})
	for at := range text {
		sc := Judge{}.NewScan(BatchText, Settings{})
		sc.Add(text[:at])
		sc.Add(text[at:])
		if got := sc.End(); formatVerdict(&got, ^Effects(0)) != formatVerdict(&want, ^Effects(0)) {
			t.Errorf("split at %d: got %q, want %q", at, formatVerdict(&got, ^Effects(0)), formatVerdict(&want, ^Effects(0)))
		}
	}
}

func TestShapeAfterLineComment(t *testing.T) {
	for end, ends := range commentEnds {
		want := "SELECT a"
		if ends {
			want += " FROM t WHERE b = ?"
		}
		if got, _ := Shape(u16("SELECT a -- it's" + end + "FROM t WHERE b = 'secret'")); got != want {
			t.Errorf("%q: got %q, want %q", end, got, want)
		}
	}
}
