package prepared

// Pin is the reason why a session must keep its connection after a request. If the client may
// receive server handles, the pin lasts until a reset or the end of the session.
type Pin string

// Reasons to pin. The empty Pin means none.
const (
	PinNotUnderstood Pin = "prepare_not_understood" // parameters with types or names that drivers do not send
	PinTooLong       Pin = "prepare_too_long"       // the statement's text is not completely in memory
	PinTooMany       Pin = "prepared_limit"         // the session has reached its handle limit
	PinStoreFull     Pin = "prepared_store_full"    // the store has no room for another statement
	PinPrepExecRPC   Pin = "prepexecrpc"            // an sp_prepexecrpc call that cannot be translated
	PinCursor        Pin = "cursor"                 // API cursors, whose handles belong to the connection
	PinText          Pin = "prepare_in_text"        // handles created in the text of a batch
)
