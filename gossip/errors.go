package gossip

import "errors"

var (
	// ErrConfig means that a Config or LinkConfig is invalid.
	ErrConfig = errors.New("invalid gossip configuration")
	// ErrTooLarge means that a value does not fit into a packet, or that a message
	// exceeds MaxMessage.
	ErrTooLarge = errors.New("too large")
	// ErrTooMany means that MaxKeys keys are published already.
	ErrTooMany = errors.New("too many keys")
	// ErrClosed means that Close or Leave was called.
	ErrClosed = errors.New("closed")

	// ErrUnknownPeer means that Resolve does not know the peer.
	ErrUnknownPeer = errors.New("unknown peer")
	// ErrFull means that the queue to the peer is full.
	ErrFull = errors.New("queue to peer is full")

	// ErrNotPeer means that the remote endpoint does not use this protocol.
	ErrNotPeer = errors.New("remote endpoint is not a Sluice node")
	// ErrOtherCluster means that the peer has a different cluster name.
	ErrOtherCluster = errors.New("peer belongs to a different cluster")
	// ErrOtherProtocol means that the peer uses a different protocol version.
	ErrOtherProtocol = errors.New("peer uses a different protocol version")
	// ErrOtherKey means that the secret keys differ, or that only one side has one.
	ErrOtherKey = errors.New("peer has a different secret key")
	// ErrOtherPeer means that another process answers at the peer's address.
	ErrOtherPeer = errors.New("a different peer responds at this address")
	// ErrNoReply means that the connection of a call ended before the reply.
	ErrNoReply = errors.New("connection closed without a reply")

	errMalformed = errors.New("malformed")
)
