package prepared

// Pin is the reason why a session must keep its connection after a request. Most reasons say why
// the client gets a server handle, and apply only while it holds that handle; see Plan.Changes.
type Pin string

// Reasons to pin. The empty Pin means none.
const (
	PinNotUnderstood Pin = "prepare_not_understood" // parameters with types or names that drivers do not send
	PinTooLong       Pin = "prepare_too_long"       // the statement is too long for the store
	PinTooMany       Pin = "prepared_limit"         // the session has reached its handle limit
	PinStoreFull     Pin = "prepared_store_full"    // the session has used up its share of the store
	PinPrepExecRPC   Pin = "prepexecrpc"            // an sp_prepexecrpc call that cannot be translated
	PinCursor        Pin = "cursor"                 // API cursors, whose handles belong to the connection
	PinText          Pin = "prepare_in_text"        // handles created in the text of a batch
	PinUntracked     Pin = "prepared_untracked"     // a server handle was not recorded, or has run a text that was not kept

	pinPreparedCursor Pin = "prepared cursor" // a cursor that was prepared with unusual parameters
)

// Lasts reports whether the pin protects state that Plan.Changes does not report. Freeing a handle
// does not end such a pin.
func (p Pin) Lasts() bool { return p == PinNotUnderstood || p == PinText || p == PinUntracked }

// add keeps the first reason of a request, unless Lasts is true only for a later one.
func (p *Pin) add(other Pin) {
	if *p == "" || other.Lasts() && !p.Lasts() {
		*p = other
	}
}
