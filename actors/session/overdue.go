package session

import "time"

// Overdue counts, by bucket, the clients whose running request has had no response for outcomes.Overdue. It
// briefly locks each session.
func (s *Server) Overdue(now time.Time) map[string]int64 {
	count := map[string]int64{}
	s.sessions.each(func(m member) {
		if m.conn.Overdue(now) {
			count[m.conn.Bucket().ID]++
		}
	})
	return count
}
