package packets

import "math/bits"

// Unanswered lists, in order, the requests and attentions that the server has not answered yet. The
// server answers a request with one message. It acknowledges an attention in a separate message, or
// in the response that it aborts. So each server message can be matched to a client message, even
// if a client sends its next request right after an attention.
type Unanswered struct {
	order uint64 // one bit per message, oldest first from bit 0; 1 is an attention
	n     int
}

// Add records a message that is about to be sent. It returns false if 64 are unanswered already, which
// never happens with real drivers.
func (u *Unanswered) Add(attention bool) bool {
	if u.n == 64 {
		return false
	}
	if attention {
		u.order |= 1 << u.n
	}
	u.n++
	return true
}

// Requests returns the number of unanswered requests that were sent after the last attention.
func (u *Unanswered) Requests() int { return u.n - bits.Len64(u.order) }

// Attended reports whether the last unanswered message is an attention. Another attention would then
// cancel nothing more, and one acknowledgement serves both.
func (u *Unanswered) Attended() bool { return u.n > 0 && u.Requests() == 0 }

// Attention reports whether an attention awaits its acknowledgement.
func (u *Unanswered) Attention() bool { return u.order != 0 }

// Answered records one message from the server. If the message acknowledges an attention, Answered
// removes the oldest attention and all requests before it. Otherwise it removes the oldest entry,
// provided that the entry is a request.
func (u *Unanswered) Answered(acknowledges bool) {
	k := 0
	switch {
	case acknowledges && u.order != 0:
		k = bits.TrailingZeros64(u.order) + 1
	case u.n > 0 && u.order&1 == 0:
		k = 1
	}
	u.order, u.n = u.order>>k, u.n-k
}

// None reports whether everything has been answered.
func (u *Unanswered) None() bool { return u.n == 0 }
