package limits

import (
	"encoding/json"
	"errors"
	"time"
)

// Msg is a message between nodes. Any message may be lost, delayed, reordered or
// duplicated.
type Msg interface {
	kind() string // its name on the wire
}

// Heartbeat tells a witness that a session is alive, and which slots it owns.
type Heartbeat struct {
	Session Session `json:"session"`
	Epoch   Epoch   `json:"epoch"` // the epoch that the session belongs to
	Seq     uint64  `json:"seq"`
	Config  string  `json:"config"`
	Owned   Counts  `json:"own"`
}

// HeartbeatAck is a witness's promise not to consent to declaring the session dead
// before its slot timeout expires. If Dead is set, the witness refuses to promise.
type HeartbeatAck struct {
	Session Session `json:"session"`
	Witness string  `json:"witness"`
	Seq     uint64  `json:"seq"`
	Boot    string  `json:"boot"`
	Dead    bool    `json:"dead,omitempty"`
	Config  string  `json:"config,omitempty"` // the witness's configuration fingerprint, if it differs
	Ledger  bool    `json:"ledger,omitempty"` // the witness can reach the ledger
}

// AskConsent asks a witness whether a session may be declared dead.
type AskConsent struct {
	Session Session `json:"session"`
}

// GiveConsent answers AskConsent. A witness that has consented rejects the session's
// later heartbeats.
type GiveConsent struct {
	Session Session `json:"session"`
	Witness string  `json:"witness"`
	Given   bool    `json:"given"`
	Consent Consent `json:"consent"`
}

// AskReport asks a witness for its promises, so that a recovery can finish without the
// Missing sessions. From then on, the witness treats missing sessions without a promise
// as dead.
type AskReport struct {
	Epoch   Epoch     `json:"epoch"`
	Missing []Session `json:"missing"`
}

// Report answers AskReport.
type Report struct {
	Epoch    Epoch               `json:"epoch"`
	Witness  string              `json:"witness"`
	Old      bool                `json:"old"`
	Latest   uint64              `json:"latest"`  // the highest epoch number that the witness has seen
	Missing  []Session           `json:"missing"` // copied from the request
	Promises map[Session]Promise `json:"promises"`
}

// Promise is a witness's record of a session's latest heartbeat.
type Promise struct {
	Seq   uint64 `json:"seq"`
	Owned Counts `json:"own"`
}

// Borrow requests a loan of N slots. If Again is set, it requests an extension, and N
// is the number of slots still wanted.
type Borrow struct {
	Loan    string  `json:"loan"`
	Try     int     `json:"try"`
	Bucket  string  `json:"bucket"`
	N       int     `json:"n"`
	Session Session `json:"session,omitempty"` // the borrower's session, if it has one
	Again   bool    `json:"again,omitempty"`
	// Epoch is the borrower's current epoch, and is set only in extension requests. It tells the
	// lender that, in this epoch, the borrower still treats the slots as borrowed and does not own
	// them.
	Epoch *Epoch `json:"epoch,omitempty"`
	// Due is how many of the N slots are within the borrower's fair share. The lender gives those even
	// if it could use them, as its connections are released.
	Due int `json:"due,omitempty"`
	// NoLedger means that the borrower cannot use the ledger now. It would not learn of a transfer, so the lender must
	// not transfer the slots to it.
	NoLedger bool `json:"no_ledger,omitempty"`
}

// Lend is the response to Borrow. N is the number of slots lent, or 0 for a refusal.
// For is the loan's duration, counted from when the borrower sent the attempt that Try
// identifies.
type Lend struct {
	Loan string        `json:"loan"`
	Try  int           `json:"try"`
	N    int           `json:"n"`
	For  time.Duration `json:"for"`
	// Recall asks the borrower to return the loan as its connections are released.
	Recall bool `json:"recall,omitempty"`
	// Ask, in a refusal, names the lender to which the sender has just returned the requested slots.
	Ask Process `json:"ask,omitempty"`
}

// Return gives borrowed slots back to the lender. Left is the number of the
// loan's slots that remain in use.
type Return struct {
	Loan string `json:"loan"`
	Left int    `json:"left"`
}

// Nudge is a sync hint: it asks a node to sync the buckets with the ledger soon,
// because a peer lacks slots or slots have become free.
type Nudge struct {
	Buckets []string `json:"buckets"`
}

func (Heartbeat) kind() string    { return "beat" }
func (HeartbeatAck) kind() string { return "beat-ack" }
func (AskConsent) kind() string   { return "ask-consent" }
func (GiveConsent) kind() string  { return "give-consent" }
func (AskReport) kind() string    { return "ask-report" }
func (Report) kind() string       { return "report" }
func (Borrow) kind() string       { return "borrow" }
func (Lend) kind() string         { return "lend" }
func (Return) kind() string       { return "return" }
func (Nudge) kind() string        { return "nudge" }

// errMessage means that bytes from another node are not a message.
var errMessage = errors.New("limits: invalid slot protocol message")

var msgKinds = map[string]func([]byte) (Msg, error){
	"beat": decodeAs[Heartbeat], "beat-ack": decodeAs[HeartbeatAck],
	"ask-consent": decodeAs[AskConsent], "give-consent": decodeAs[GiveConsent],
	"ask-report": decodeAs[AskReport], "report": decodeAs[Report],
	"borrow": decodeAs[Borrow], "lend": decodeAs[Lend], "return": decodeAs[Return], "nudge": decodeAs[Nudge],
}

func decodeAs[M Msg](b []byte) (Msg, error) {
	var m M
	err := json.Unmarshal(b, &m)
	return m, err
}

// EncodeMsg serializes m.
func EncodeMsg(m Msg) ([]byte, error) { return encode(m.kind(), m) }

// DecodeMsg parses the output of EncodeMsg. The error wraps [errMessage].
func DecodeMsg(b []byte) (Msg, error) { return decode(b, msgKinds, errMessage) }
