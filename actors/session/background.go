package session

import "sluice.internal/sluice.git/actors/session/internal/gate"

// Held reports whether the clients of a database must wait, as during a pause. The node's own
// background work then avoids that database too.
func (s *Server) Held(database string) bool {
	st := (*serverGate)(s).state()
	return st.serving != nil || st.waitReason(&gate.Client{Database: database}) != ""
}

// Left reports whether a database has moved from b's server to another server. It finds out by
// routing a login that names only the database. The result is true only if Routing.Placed confirms
// that route.
func (r *Routing) Left(database string, b *Bucket) bool {
	l := routedLogin(Client{Database: database})
	to := r.Buckets[r.Route(l)]
	return to != nil && to.ID != b.ID && (b.Server == "" || to.Server != b.Server) && r.Placed != nil && r.Placed(l)
}
