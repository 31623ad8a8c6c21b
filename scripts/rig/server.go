package rig

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"sluice.internal/sluice.git/sandbox"
)

// Server is the SQL server of one bucket, which counts its connections.
type Server struct {
	*sandbox.Server
	Name string        // its @@SERVERNAME
	link *sandbox.Link // network link between the server and its clients
	Base time.Time     // time origin of its events
	host string
	port int
}

// keepEvents is how many events a server buffers between two polls.
const keepEvents = 4096

// Host is the server's IP address.
func (s *Server) Host() string { return s.host }

// startServer starts a server for bucket i, and calls o.Prepare to create the clients' objects. If
// source is not nil, the new server is instead a replica that shares source's data and simulated
// network link.
func startServer(ctx context.Context, o Options, i int, listen string, source *Server) (*Server, error) {
	name, link := BucketName(i), &sandbox.Link{}
	var replicaOf *sandbox.Server
	if source != nil {
		name, link, replicaOf = name+"-replica", source.link, source.Server
	}
	srv, err := sandbox.Start(sandbox.Options{
		Addr: listen, ServerName: name, ReplicaOf: replicaOf, Databases: []string{Database(i)},
		Logins: map[string]sandbox.Login{User: {Password: Password}}, Encryption: sandbox.EncryptionOff, KeepEvents: keepEvents,
		LoginDelay: o.LoginDelay, Link: link, Listen: tcpTimeoutsFor(o.serverKeepAlive()).listen(),
	})
	if err != nil {
		return nil, err
	}
	addr := srv.Addr().(*net.TCPAddr)
	s := &Server{Server: srv, Name: name, link: link, host: addr.IP.String(), port: addr.Port, Base: time.Now()}
	if o.Prepare == nil || source != nil {
		return s, nil
	}
	before := time.Now()
	if err := o.Prepare(ctx, addr.String(), Database(i)); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", BucketName(i), err), srv.Close())
	}
	if events := srv.Events(); len(events) > 0 {
		s.Base = before.Add(-events[0].At)
	}
	return s, nil
}
