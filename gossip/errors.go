package gossip

import "errors"

var (
	// errConfig means that a Config or LinkConfig is invalid.
	errConfig = errors.New("invalid gossip configuration")
	// errTooLarge means that a value does not fit into a packet, or that a message
	// exceeds maxMessage.
	errTooLarge = errors.New("too large")
	// errTooMany means that maxKeys keys are published already.
	errTooMany = errors.New("too many keys")
	// errClosed means that Close or Leave was called.
	errClosed = errors.New("closed")

	// ErrUnknownPeer means that Resolve does not know the peer.
	ErrUnknownPeer = errors.New("unknown peer")
	// errFull means that the queue to the peer is full.
	errFull = errors.New("queue to peer is full")

	// errNotPeer means that the remote endpoint does not use this protocol.
	errNotPeer = errors.New("remote endpoint is not a Sluice node")
	// errOtherCluster means that the peer has a different cluster name.
	errOtherCluster = errors.New("peer belongs to a different cluster")
	// errOtherProtocol means that the peer uses a different protocol version.
	errOtherProtocol = errors.New("peer uses a different protocol version")
	// errOtherKey means that the secret keys differ, or that only one side has one.
	errOtherKey = errors.New("peer has a different secret key")
	// errOtherPeer means that another process answers at the peer's address.
	errOtherPeer = errors.New("a different peer responds at this address")
	// errNoReply means that the connection of a call ended before the reply.
	errNoReply = errors.New("connection closed without a reply")

	errMalformed = errors.New("malformed")
)
