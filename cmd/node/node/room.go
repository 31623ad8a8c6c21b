package node

import (
	"fmt"

	"sluice.internal/sluice.git/internal/refusal"
)

// clientAdmission decides whether the node can admit another client. It reserves file descriptors for
// backends, the HTTP ports, Redis and peers, and for sending errors to rejected clients.
type clientAdmission struct {
	maxClients int // maximum clients; 0 for unlimited
	maxFiles   int // maximum file descriptors; 0 for unlimited
}

const (
	// reservedFiles is the number of descriptors needed regardless of clients, with a margin.
	reservedFiles = 96
	// maxConcurrentRejections limits the rejected clients that are sent an error concurrently. Others are just
	// closed.
	maxConcurrentRejections = 32
)

// checkCapacity returns nil if the node has room for another client, given its clients and the
// descriptors for backends. Otherwise it returns the error for that client. tell is false if there is not
// even room to send the error, so the caller must just close the socket.
func (r *clientAdmission) checkCapacity(clients, backends int) (why *refusal.Error, tell bool) {
	if r.maxClients > 0 && clients >= r.maxClients {
		return &refusal.Error{
			Cause: refusal.TooManyClients, Detail: fmt.Sprintf("proxy.max_client_connections is %d", r.maxClients),
			Remedy: "Close unused connections, which SHOW CLIENTS lists, or raise the limit and reload.",
		}, clients < r.maxClients+maxConcurrentRejections
	}
	if r.maxFiles > 0 {
		if left := r.maxFiles - reservedFiles - clients - backends; left <= maxConcurrentRejections {
			return &refusal.Error{Cause: refusal.OutOfFiles, Detail: fmt.Sprintf("the limit is %d", r.maxFiles)}, left > 0
		}
	}
	return nil, false
}
