package leak

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// maskedResponse is a response with the parts masked that always differ between two servers:
// transaction descriptors, handles, generated names and session recovery data.
type maskedResponse struct {
	b                []byte
	spans            [][2]int // the masked byte ranges
	handle           bool
	tds71            bool // TDS 7.1, which does not number output parameters; the first one is the handle
	sawOutputParam   bool // an output parameter of this call has already been seen
	sessionStateSpan [2]int
}

// maskResponse masks the server-specific parts of a response, which may be truncated.
func maskResponse(payload []byte, v tds.Version, handle bool) maskedResponse {
	x := maskedResponse{b: bytes.Clone(payload), handle: handle, tds71: !v.AtLeast(tds.V72)}
	w := tds.Walker{Handler: &x}
	w.Reset(v)
	_ = w.Walk(x.b) // a truncated response is masked up to its end
	x.b = slices.Delete(x.b, x.sessionStateSpan[0], x.sessionStateSpan[1])
	return x
}

// Token implements tds.Handler.
func (x *maskedResponse) Token(t tds.Token, body []byte, at int) error {
	switch {
	case at < 0:
	case t == tds.TokenSessionState: // precedes the last token, so nothing after it is masked
		x.sessionStateSpan = [2]int{at - 5, at + len(body)}
	case t == tds.TokenEnvChange && len(body) > 2 && isTransactionChange(tds.EnvType(body[0])):
		for i := 1; i < len(body); i += 1 + int(body[i]) {
			x.clear(at+i+1, int(body[i]))
		}
	case t == tds.TokenReturnValue && x.handle && len(body) > 4:
		if body[0] == 0 && body[1] == 0 || x.tds71 && !x.sawOutputParam {
			x.clear(at+len(body)-4, 4)
		}
		x.sawOutputParam = true
	case t == tds.TokenDoneProc:
		x.sawOutputParam = false
	case t == tds.TokenError:
		if m := generatedSuffix.FindIndex(body); m != nil {
			x.clear(at+m[0], m[1]-m[0])
		}
		if external() && !x.tds71 && len(body) > 4 {
			x.clear(at+len(body)-4, 4) // the line number: Babelfish reports an earlier statement's
		}
	}
	return nil
}

// generatedSuffix matches the end of a generated constraint name, in UTF-16.
var generatedSuffix = regexp.MustCompile(`_\x00_\x00([0-9A-F]\x00){8,16}`)

// withoutProcessID returns a response's errors without the text of error 2745, which contains the session ID.
func withoutProcessID(r *tdstest.Response) (all []string) {
	for _, e := range r.Errors() {
		if e.Number == 2745 {
			e.Text = ""
		}
		all = append(all, fmt.Sprintf("%d, severity %d, state %d: %s", e.Number, e.Class, e.State, e.Text))
	}
	return all
}

func isTransactionChange(e tds.EnvType) bool {
	switch e {
	case tds.EnvBeginTransaction, tds.EnvCommitTransaction, tds.EnvRollbackTransaction, tds.EnvTransactionEnded:
		return true
	}
	return false
}

func (x *maskedResponse) clear(at, n int) {
	end := min(at+n, len(x.b))
	clear(x.b[at:end])
	x.spans = append(x.spans, [2]int{at, end})
}

// hasPrefix reports whether x begins with part.
func (x *maskedResponse) hasPrefix(part maskedResponse) bool {
	if len(part.b) > len(x.b) {
		return false
	}
	for i, c := range part.b {
		if c != x.b[i] && !x.wasMasked(i) {
			return false
		}
	}
	return true
}

func (x *maskedResponse) wasMasked(i int) bool {
	for _, s := range x.spans {
		if i >= s[0] && i < s[1] {
			return true
		}
	}
	return false
}

// endsWithAbort reports whether a response ends with an error from the node, or with the error that the
// server sends when it terminates a session.
func endsWithAbort(r *tdstest.Response, a *comparedRequest) bool {
	requested := false // the client's own fatal error has arrived, so one 596 is expected
	for _, e := range r.Errors() {
		requested = requested || a.fatal && e.Number == 50000
		if a.mayBeRefused && e.Number == int32(refusal.ValueLost) {
			continue
		}
		if strings.HasPrefix(e.Text, "Sluice:") || e.Class >= 20 && !requested {
			return true
		}
	}
	kills := bytes.Count(r.Message.Payload, []byte(killedMidRow))
	return kills > 1 || kills == 1 && !requested
}

// killedMidRow is error 596, severity 21. A killed session can send it in the middle of a row,
// where it may be mistaken for the rest of the row.
const killedMidRow = "\x54\x02\x00\x00\x01\x15"

// abortFinder finds where the server's regular response ends.
type abortFinder struct {
	version tds.Version
	at      int
}

// Token implements tds.Handler.
func (f *abortFinder) Token(t tds.Token, body []byte, at int) error {
	if t != tds.TokenError || f.at >= 0 {
		return nil
	}
	if e, err := tds.DecodeServerError(body, f.version); err == nil && (strings.HasPrefix(e.Text, "Sluice:") || e.Class >= 20) {
		f.at = at - 3
	}
	return nil
}

// trimAbortSuffix removes the bytes that the node or a failing server has appended to a
// response.
func trimAbortSuffix(payload []byte, v tds.Version) []byte {
	f := abortFinder{v, -1}
	w := tds.Walker{Handler: &f}
	w.Reset(v)
	_ = w.Walk(payload) // the payload may be truncated anywhere
	if f.at >= 0 {
		payload = payload[:f.at]
	}
	for _, sign := range []string{
		"\x01\x02\x03\x04 these are no tokens", // sent by the GarbageTokens fault
		killedMidRow,
	} {
		if i := bytes.Index(payload, []byte(sign)); i >= 0 {
			payload = payload[:max(0, i-3)]
		}
	}
	return payload
}
